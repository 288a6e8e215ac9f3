/**
 * Measures the longest turns and the heap of brokers that know all partitions of a large cluster.
 *
 * The replicas of a whole cluster do not fit in one process. So only three brokers run, each with its full
 * share of the replicas. The others exist as their replicas in the metadata, and as their claims.
 */

import { CUT_FILE, CUT_REQUEST_FILE, removeCutFile } from '../../../src/backup/cut-files.ts'
import { replaceFile } from '../../../src/base/disk.ts'
import { placeReplicas } from '../../../src/cluster/controller/placement.ts'
import { type MetadataChange, newPartition } from '../../../src/cluster/metadata/metadata-records.ts'
import { CreateTopics } from '../../../src/protocol/messages/create-topics.ts'
import { DescribeTopicPartitions } from '../../../src/protocol/messages/describe-topic-partitions.ts'
import { ElectLeaders } from '../../../src/protocol/messages/elect-leaders.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import { newUuid } from '../../../src/protocol/uuid.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { addPartitions, controllerOf, placeable, QUIET } from '../large-cluster.ts'
import { figure, type Row, type Scenario, type Size } from '../scenario.ts'

const PARTITIONS_PER_TOPIC = 100
const FACTOR = 3
const HTTP_PORT = 9644
const TURN_MS_MAX = 50

export const turns: Scenario = async size => {
  const rows: Row[] = []
  const settings = (nodeId: number) => ({
    ...QUIET,
    // A simulated disk copies in the broker's turn. For the compacted metadata log, that takes very long.
    'log.cleaner.enable': false,
    'loggerhead.topics.max': size.partitions,
    'loggerhead.partitions.max': size.partitions,
    'loggerhead.http.host': `broker-${nodeId}`,
    'loggerhead.http.port': HTTP_PORT,
  })
  await SimulatedCluster.playOn({ brokers: FACTOR, settings }, async cluster => {
    rows.push(await fill(cluster, size))
    cluster.chargeCpuTime()
    const subject = `longest turn at ${figure(size.partitions)} partitions`
    const lost = cluster.nodes.find(id => id !== controllerOf(cluster).nodeId)!
    for (const [event, cause] of eventsOf(cluster, lost)) {
      const clocks = [...cluster.hosts.values()].map(({ clock }) => clock)
      await cluster.pause(1) // the last event may have ended in a turn of a broker
      globalThis.gc!() // otherwise a broker would pay for the garbage of the client
      for (const clock of clocks) clock.longestTurnMs = 0
      await cause()
      const value = Math.max(...clocks.map(({ longestTurnMs }) => longestTurnMs))
      rows.push({ what: `${subject}: ${event}`, value, unit: 'ms', max: TURN_MS_MAX })
    }
    const value = cluster.hosts.get(lost)!.clock.longestTurnMs
    rows.push({ what: `${subject}: the start of that broker`, value, unit: 'ms' })
  })
  return rows
}

/** Returns what happens to the cluster, in this order. */
function eventsOf(cluster: SimulatedCluster, lost: number): [string, () => Promise<unknown>][] {
  const asked = controllerOf(cluster).nodeId
  const get = async (path: string) => {
    const { status } = await cluster.portOf(asked, HTTP_PORT).fetch(`GET ${path}`)
    if (status !== 200) throw new Error(`${path} has the status ${status}`)
  }
  const askAll = () => cluster.ask(asked, Metadata, { topics: null })
  const create = async () => {
    const topic = { name: 'new', numPartitions: PARTITIONS_PER_TOPIC, replicationFactor: FACTOR }
    const topics = [{ ...topic, assignments: [], configs: [] }]
    const [created] = (await cluster.ask(asked, CreateTopics, { topics, timeoutMs: 5_000 })).topics
    if (created!.errorCode !== 0) throw new Error(created!.errorMessage!)
  }
  const cut = async () => {
    // `requestCut` would parse the response in a turn of the broker, whose disk it uses.
    const { disk } = cluster.hosts.get(asked)!
    await replaceFile(disk, `/data/${CUT_REQUEST_FILE}`, Buffer.from('id'))
    while (!(await disk.exists(`/data/${CUT_FILE}`))) await cluster.pause(100)
    await removeCutFile(disk, '/data', CUT_REQUEST_FILE)
    await cluster.pause(1_000)
  }
  const restart = async () => {
    await cluster.start(lost)
    await cluster.pause(5_000)
  }
  const lose = async () => {
    cluster.hosts.get(lost)!.kill()
    await cluster.pause(3_000)
  }
  return [
    ['health check', () => get('/health/ready')],
    ['scrape', () => get('/metrics')],
    ['Metadata for all topics', askAll],
    ['Metadata for all topics again', askAll],
    [
      'DescribeTopicPartitions',
      () => cluster.ask(asked, DescribeTopicPartitions, { topics: [], cursor: null }),
    ],
    ['ElectLeaders for all', () => cluster.ask(asked, ElectLeaders, { topicPartitions: null })],
    ['new topic', create],
    ['the cut for a backup', cut],
    ['lost broker', lose],
    ['its return, on the other brokers', restart],
  ]
}

/** Creates the topics, and returns the heap that a partition of other brokers takes. */
async function fill(cluster: SimulatedCluster, { brokers, partitions }: Size): Promise<Row> {
  const random = cluster.simulation.random.fork('topics')
  const topicIds = Array.from({ length: Math.round(partitions / PARTITIONS_PER_TOPIC) }, () =>
    newUuid(random),
  )
  const own = Math.max(1, Math.round((PARTITIONS_PER_TOPIC * FACTOR) / brokers))
  const foreign = PARTITIONS_PER_TOPIC - own
  const absent = Array.from({ length: brokers - FACTOR }, (_, index) => placeable(FACTOR + 1 + index))
  const directories = new Map(absent.map(({ nodeId }) => [nodeId, newUuid(random)]))
  const before = heapBytes()
  for (const [number, topicId] of topicIds.entries()) {
    const changes: MetadataChange[] = [{ type: 'topic', topicId, value: { name: `topic-${number}` } }]
    for (const [index, nodes] of placeReplicas(absent, foreign, FACTOR, random).entries()) {
      const value = newPartition(nodes.map(nodeId => ({ nodeId, directoryId: directories.get(nodeId)! })))
      changes.push({ type: 'partition', topicId, index, value })
      const group = { topicId: Buffer.from(topicId, 'base64url'), partition: index, incarnation: 0 }
      for (const { context } of cluster.brokers.values())
        context.cluster.quorum!.replicas.leaders.claim({ group, nodeId: nodes[0]!, term: 1, inSync: nodes })
    }
    await controllerOf(cluster).metadataLog.change(() => ({ changes, result: undefined }))
  }
  await cluster.pause(1_000)
  const value = (heapBytes() - before) / cluster.nodes.length / (topicIds.length * foreign)
  const running = cluster.nodes.map(placeable)
  await addPartitions(cluster, new Map(topicIds.map(id => [id, placeReplicas(running, own, FACTOR, random)])))
  return { what: 'heap of a broker for each partition of the others', value, unit: 'bytes', max: 250 }
}

function heapBytes(): number {
  globalThis.gc!()
  return process.memoryUsage().heapUsed
}
