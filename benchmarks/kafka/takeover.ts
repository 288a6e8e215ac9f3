/**
 * Measures how long a group has no coordinator after the broker that coordinated it was killed. The new
 * coordinator has many committed offsets to take over.
 */

import { errorOf } from '../../src/client/error-response.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { OffsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { OffsetFetch } from '../../src/protocol/messages/offset-fetch.ts'
import { sleep } from '../../test/support/harness/process.ts'
import type { Broker } from '../brokers.ts'
import { addressesOf, connect, restart, world } from './client.ts'

const PARTITIONS = 1_000
/** Number of partitions of `__consumer_offsets`. */
const COORDINATORS = 50
const ATTEMPT_MS = 50
const COMMITTED = 12

/** Returns the partition of `__consumer_offsets` that has a group's offsets. */
function partitionOf(groupId: string): number {
  let hash = 0
  for (const char of groupId) hash = (Math.imul(31, hash) + char.charCodeAt(0)) | 0
  return Math.abs(hash) % COORDINATORS
}

/** Returns names of groups that all have one coordinator. */
function groupsOf(count: number): string[] {
  const groups: string[] = []
  for (let number = 0; groups.length < count; number++)
    if (partitionOf(`group-${number}`) === 0) groups.push(`group-${number}`)
  return groups
}

/**
 * Commits offsets, then kills their coordinator several times. Returns the time of each gap in milliseconds.
 */
export async function measureTakeovers(
  cluster: Broker,
  { offsets, kills }: { offsets: number; kills: number },
): Promise<number[]> {
  await using client = connect(cluster)
  const topic = {
    name: 'offsets',
    numPartitions: PARTITIONS,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }
  await client.ask(CreateTopics, { topics: [topic], timeoutMs: 60_000 })
  const groups = groupsOf(offsets / PARTITIONS)
  for (const groupId of groups) await commitAll(client, groupId)
  const gaps: number[] = []
  for (let kill = 0; kill < kills; kill++) {
    await sleep(5_000)
    const coordinator = await client.findCoordinator(groups[0]!)
    const node = cluster.nodes.find(({ place }) => place.id === coordinator)!
    const bootstrap = addressesOf(cluster.nodes.filter(one => one !== node))
    await node.end('SIGKILL')
    const began = performance.now()
    while (!(await canFetch({ bootstrap, world, timeoutMs: ATTEMPT_MS }, groups.at(-1)!))) await sleep(5)
    gaps.push(performance.now() - began)
    await restart(node)
  }
  return gaps
}

async function commitAll(client: KafkaClient, groupId: string): Promise<void> {
  const partitions = Array.from({ length: PARTITIONS }, (_, partitionIndex) => {
    return { partitionIndex, committedOffset: COMMITTED, committedMetadata: '' }
  })
  const request = {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: 'offsets', partitions }],
  }
  await client.askCoordinator(
    groupId,
    OffsetCommit,
    request,
    ({ topics }) => errorOf(topics[0]!.partitions[0]!.errorCode),
    { version: 9 },
  )
}

/** Tells whether a new client finds the coordinator of a group, and gets a committed offset from it. */
async function canFetch(
  options: ConstructorParameters<typeof KafkaClient>[0],
  groupId: string,
): Promise<boolean> {
  const client = new KafkaClient(options)
  try {
    const any = await client.toAny()
    const found = await any.request(FindCoordinator, { key: groupId, keyType: 0 }, { version: 3 })
    if (found.errorCode !== 0) return false
    await client.refresh([])
    const coordinator = await client.toBroker(found.nodeId)
    const topics = [{ name: 'offsets', partitionIndexes: [PARTITIONS - 1] }]
    const groups = [{ groupId, memberId: null, memberEpoch: -1, topics }]
    const fetched = await coordinator.request(OffsetFetch, { groups }, { version: 8 })
    return fetched.groups[0]!.topics[0]?.partitions[0]?.committedOffset === COMMITTED
  } catch {
    return false
  } finally {
    await client.close()
  }
}
