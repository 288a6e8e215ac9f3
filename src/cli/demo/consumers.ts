/** The programs of the demo's shop that read records: groups that keep up, lag or rebalance, and a queue. */
import { GroupMembership } from '../../client/group-membership.ts'
import { fetchCommitted } from '../../client/group-offsets.ts'
import { OffsetSpec, requireOffsets } from '../../client/offsets.ts'
import { PartitionFetcher } from '../../client/partition-fetcher.ts'
import { ShareConsumer } from '../../client/share/share-consumer.ts'
import { prepareShareGroup } from '../../client/share/share-start.ts'
import { type TopicPartition, topicPartitionKey } from '../../client/topic-partition.ts'
import type { DemoActor, DemoActors } from './actors.ts'

interface Habits {
  readonly group: string
  readonly topics: readonly string[]
  /** The most records of a partition that the member handles in a second. */
  readonly pace?: number
  /** The time after which the member leaves. It stays away for as long. */
  readonly shiftMs?: number
}

const POLL_MS = 1_000

export function startConsumers(actors: DemoActors): void {
  const members: Record<string, Habits> = {
    'billing-1': { group: 'billing', topics: ['orders', 'payments'] },
    'billing-2': { group: 'billing', topics: ['orders', 'payments'] },
    'fulfilment-1': { group: 'fulfilment', topics: ['orders'] },
    'fulfilment-spot': { group: 'fulfilment', topics: ['orders'], shiftMs: 15_000 },
    'analytics-1': { group: 'analytics', topics: ['clicks'], pace: 7 },
  }
  for (const [name, habits] of Object.entries(members)) actors.start(name, actor => consume(actor, habits))
  for (const name of ['mailer-1', 'mailer-2']) actors.start(name, sendEmails)
}

async function consume(
  actor: DemoActor,
  { group, topics, pace = 1_000, shiftMs = Infinity }: Habits,
): Promise<void> {
  const { client } = actor
  const leavesAt = client.clock.mono() + shiftMs
  let mustJoin = true
  const rebalancing = () => {
    mustJoin = true
  }
  const member = new GroupMembership(client, { group, topics, rebalancing, rebalanceTimeoutMs: 10_000 })
  try {
    let assigned: TopicPartition[] = []
    while (client.clock.mono() < leavesAt) {
      if (mustJoin) {
        mustJoin = false
        assigned = await member.join()
      }
      const offsets = await poll(actor, group, assigned, pace)
      await member.commit(offsets).catch(rebalancing)
      await actor.sleep(POLL_MS)
    }
  } finally {
    await member.leave()
  }
  await actor.sleep(shiftMs)
}

/** Reads up to `pace` records of each partition after the group's offsets, and returns the new offsets. */
async function poll({ client }: DemoActor, group: string, assigned: readonly TopicPartition[], pace: number) {
  const committed = new Map(
    (await fetchCommitted(client, group)).map(one => [topicPartitionKey(one), one.offset]),
  )
  const starts = await requireOffsets(client, assigned, OffsetSpec.START)
  const ends = await requireOffsets(client, assigned, OffsetSpec.END, 'read-committed')
  const positions = assigned.map((place, index) => {
    const offset = Math.max(committed.get(topicPartitionKey(place)) ?? 0, starts[index]!)
    return { ...place, offset, endOffset: Math.min(offset + pace, ends[index]!) }
  })
  const reader = new PartitionFetcher(client, positions, {
    isolation: 'read-committed',
    partitionBytesMax: 100 * pace,
  })
  const batches = await Array.fromAsync(reader.batches())
  const offsets = new Map(
    batches.map(({ topic, partition, nextOffset }) => [
      topicPartitionKey({ topic, partition }),
      { topic, partition, offset: nextOffset },
    ]),
  )
  return [...offsets.values()]
}

/** Works on the emails as a queue, and rejects those without an address. */
async function sendEmails({ client, sleep, defer }: DemoActor): Promise<void> {
  const queue = { group: 'mailer', topics: ['emails'] }
  const config = {
    'errors.deadletterqueue.topic.name': 'dlq.emails',
    'errors.deadletterqueue.copy.record.enable': true,
  }
  const topicIds = await prepareShareGroup(client, { ...queue, from: 'start', config, allowCreate: false })
  let handled = 20
  const consumer = new ShareConsumer(client, {
    ...queue,
    deliver({ record, acknowledge }) {
      acknowledge(record.value?.includes('@') ? 'accept' : 'reject')
      handled++
    },
    // The consumer tries again by itself, and a lost record goes to the other member.
    lost() {},
    failed() {},
  })
  defer(() => consumer.close())
  await consumer.start(topicIds)
  for (;;) {
    const count = handled
    handled = 0
    consumer.request(count)
    await sleep(POLL_MS)
  }
}
