/** The tools with which health checks and start scripts ask whether a cluster is up. */
import { pause } from '../../base/clock.ts'
import { formatAddress } from '../../base/network.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { ApiRanges, SOFTWARE } from '../../client/broker-connection.ts'
import type { QuorumView } from '../../client/cluster-nodes.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { cliFailureOf, InputError } from '../failure.ts'
import { parseCount } from '../numbers.ts'
import { CONNECTION_OPTIONS, type KafkaTool } from './tool.ts'
import type { ToolRun } from './tool-run.ts'

const TRY_AGAIN_MS = 250
const SHORT_OPTIONS = { '-b': '--bootstrap-server', '-c': '--command-config', '--config': '--command-config' }

export const kafkaBrokerApiVersions: KafkaTool = {
  command: 'cluster info',
  options: CONNECTION_OPTIONS,
  actions: {
    // It shows what Kafka's clients get, which `loggerhead.kafka.version` may limit.
    '': { run: tool => tool.withClient(client => printApiVersions(tool, client), { includeOwnApis: false }) },
  },
}

export const kafkaCluster: KafkaTool = {
  command: 'cluster',
  options: CONNECTION_OPTIONS,
  synonyms: SHORT_OPTIONS,
  actions: { 'cluster-id': { run: async tool => tool.print(`Cluster ID: ${await clusterIdOf(tool)}`) } },
}

export const kafkaMetadataQuorum: KafkaTool = {
  command: 'cluster quorum',
  options: CONNECTION_OPTIONS,
  actions: { describe: { options: '--status --replication', run: describeQuorum } },
}

/** Confluent's utility belt, as in `cub kafka-ready -b kafka:9092 BROKERS SECONDS`. */
export const cub: KafkaTool = {
  command: 'cluster health',
  options: CONNECTION_OPTIONS,
  synonyms: { ...SHORT_OPTIONS, '--bootstrap_broker_list': '--bootstrap-server' },
  actions: { 'kafka-ready': { argumentsMax: 2, run: waitForBrokers } },
}

/** As in Kafka, only the bootstrap server decides the exit code. Others may advertise names of the host. */
async function printApiVersions(tool: ToolRun, client: KafkaClient): Promise<void> {
  const apis = Object.values(await import('../../protocol/messages/index.ts')).sort((a, b) => a.key - b.key)
  await client.refresh([])
  for (const broker of [...client.view.brokers.values()]) {
    const title = `${formatAddress(broker)} (id: ${broker.nodeId} rack: ${broker.rack} isFenced: false) ->`
    try {
      const connection = await client.openConnection(broker)
      const { apiKeys } = await connection.request(ApiVersions, SOFTWARE).finally(() => connection.close())
      const ranges = new ApiRanges(apiKeys)
      const lines = apis.map(api => {
        const range = apiKeys.find(({ apiKey }) => apiKey === api.key)
        if (!range) return `\t${api.name}(${api.key}): UNSUPPORTED`
        const versions = [...new Set([range.minVersion, range.maxVersion])].join(' to ')
        return `\t${api.name}(${api.key}): ${versions} [usable: ${ranges.versionFor(api)}]`
      })
      await tool.print(`${title} (`, lines.join(',\n'), ')')
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      await tool.print(`${title} ERROR: ${error.message}`)
    }
  }
}

function clusterIdOf(tool: ToolRun): Promise<string | null> {
  return tool.withClient(async client => {
    await client.refresh([])
    return client.view.clusterId
  })
}

async function describeQuorum(tool: ToolRun): Promise<void> {
  if (tool.has('--status') === tool.has('--replication'))
    tool.refuse('requires either --status or --replication')
  const { leader, leaderEpoch, highWatermark, nodes } = await tool.json<QuorumView>(['cluster', 'quorum'])
  const lagOf = (endOffset: number | null) => Math.max(0, highWatermark - (endOffset ?? 0))
  if (tool.has('--replication'))
    return tool.printTable(
      'NodeId,LogEndOffset,Lag,Status',
      nodes.map(({ id, role, endOffset }) => [
        id,
        endOffset,
        lagOf(endOffset),
        role[0]!.toUpperCase() + role.slice(1),
      ]),
    )
  const voters = nodes.filter(({ role }) => role !== 'observer')
  const ids = (some: typeof nodes) => `[${some.map(({ id }) => `{"id": ${id}}`).join(', ')}]`
  const status = {
    ClusterId: await clusterIdOf(tool),
    LeaderId: leader,
    LeaderEpoch: leaderEpoch,
    HighWatermark: highWatermark,
    MaxFollowerLag: Math.max(...voters.map(({ endOffset }) => lagOf(endOffset))),
    MaxFollowerLagTimeMs: Math.max(...voters.map(({ lagMs }) => lagMs)),
    CurrentVoters: ids(voters),
    CurrentObservers: ids(nodes.filter(node => !voters.includes(node))),
  }
  await tool.print(...Object.entries(status).map(([name, value]) => `${`${name}:`.padEnd(24)}${value}`))
}

async function waitForBrokers(tool: ToolRun): Promise<void> {
  const [brokers, seconds] = tool.args
  if (brokers === undefined || seconds === undefined)
    return tool.refuse('kafka-ready requires the number of brokers, and a timeout in seconds')
  const wanted = parseCount(brokers, 'the number of brokers')
  const clock = new NodeClock({ keepsAlive: true })
  const endMs = clock.mono() + parseCount(seconds, 'the timeout') * 1000
  const count = async (client: KafkaClient) => {
    await client.refresh([])
    return client.view.brokers.size
  }
  for (;;) {
    let problem: string
    try {
      const found = await tool.withClient(count, {
        timeout: String(Math.max(1, Math.ceil((endMs - clock.mono()) / 1000))),
      })
      if (found >= wanted) return
      problem = `found only ${found}`
    } catch (error) {
      // Even the name of the broker is unknown until its container has started.
      if (!(error instanceof ConnectionError || error instanceof KafkaError)) throw error
      problem = cliFailureOf(error).lines.join(' ')
    }
    if (clock.mono() >= endMs)
      throw new InputError(`Expected ${wanted} brokers within ${seconds} s, but ${problem}`)
    await pause(clock, TRY_AGAIN_MS, 'kafka-ready')
  }
}
