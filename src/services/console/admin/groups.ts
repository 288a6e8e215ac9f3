/**
 * Lists, describes and deletes groups of all types. A caller sees the groups that they may describe, and in
 * each one only the lag in topics that they may describe.
 */
import * as v from 'valibot'
import { withTimeout } from '../../../base/clock.ts'
import {
  type DescribedMember,
  deleteGroup,
  describeGroup,
  type GroupDetails,
} from '../../../client/groups.ts'
import {
  byTopic,
  numbersByTopic,
  sortPartitions,
  topicPartitionKey,
} from '../../../client/topic-partition.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { GROUP_TOPIC } from '../../../protocol/internal/topic-names.ts'
import { AclOperation } from '../../../security/acl.ts'
import { onGroup, onTopic } from '../../api/rights.ts'
import { kafkaString, LISTING, pageOf } from '../listing.ts'
import { type ConsoleCall, route } from '../route.ts'
import { describable, forEachInTurns, orderOf, sortsOf } from './gather.ts'
import {
  GroupStats,
  lagsOf,
  mostBehind,
  offsetRangesOf,
  offsetsOf,
  type PartitionLag,
  totalLagOf,
} from './lags.ts'
import { TopicStats } from './topic-stats.ts'

type Listed = Awaited<ReturnType<GroupStats['groups']['read']>>['rows'][number]
type Ranked = { group: Listed; lag: number }

const KEYS = {
  name: ({ group }: Ranked) => group.name,
  type: ({ group }: Ranked) => group.type,
  state: ({ group }: Ranked) => group.state,
  members: ({ group }: Ranked) => group.members,
  lag: ({ lag }: Ranked) => lag,
}
/** The number of batches that one response reads for the lags in time, apart from those of its rows. */
const TIMES_MAX = 100
const ASSIGNED_MAX = 200
const DESCRIBE_MS = 3_000

export const groupRoutes = {
  'GET /groups': route({
    summary: 'Lists the groups that the caller can describe, with their lag.',
    input: v.strictObject({
      ...LISTING,
      sort: v.optional(v.picklist(sortsOf(KEYS)), 'name'),
      topic: v.optional(
        v.pipe(v.string(), v.description('Only groups with offsets in this topic, and their lag in it.')),
      ),
    }),
    right: 'filtered',
    async serve({ sort, topic, ...listing }, call) {
      const stats = call.singleton(GroupStats)
      const [maySee, maySeeTopic] = [describable(call, onGroup), describable(call, onTopic)]
      const counts = (one: { topic: string }) => (topic ?? one.topic) === one.topic && maySeeTopic(one.topic)
      const [{ rows: all, silent }, lags] = await Promise.all([
        stats.groups.read(),
        topic !== undefined || sort.endsWith('lag') ? stats.lags.read() : undefined,
      ])
      const ranked: Ranked[] = []
      await forEachInTurns(call.host, all, group => {
        const read = lags?.get(group.name)?.filter(counts) ?? []
        if (maySee(group.name) && (topic === undefined || read.length > 0))
          ranked.push({ group, lag: read.reduce((sum, { lag }) => sum + lag, 0) })
      })
      const page = pageOf(ranked, listing, KEYS.name, orderOf(sort, KEYS))
      const rows = await withLags(
        call,
        page.rows.map(({ group }) => group),
        counts,
      )
      if (sort.endsWith('lag')) rows.sort(orderOf(sort, { lag: row => row.lag ?? -1 }))
      return { rows, total: page.total, silent, isIncomplete: await lacksCoordinators(call) }
    },
  }),

  'GET /group': route({
    summary: 'Describes a group, with one page of its members and one of its partitions.',
    input: v.strictObject({ name: kafkaString, ...LISTING }),
    right: ({ name }) => [onGroup(name)],
    async serve({ name, ...listing }, call) {
      const group = await findGroupDescription(call, name)
      const { partitions, ranges, isPartial } = await partitionsOf(call, group)
      const page = pageOf(
        partitions,
        listing,
        one => one.topic,
        () => 0,
      )
      const timed = new Set([...page.rows, ...mostBehind(partitions, TIMES_MAX)])
      await call.singleton(GroupStats).addTimes(timed, ranges)
      const { type, state, assignor, coordinator } = group
      const members = pageOf(group.members, listing, one => `${one.clientId} ${one.memberId}`)
      const lags = new Map(partitions.map(one => [topicPartitionKey(one), one]))
      // In a share group, a partition has no single owner.
      const owning = type === 'share' ? [] : group.members
      const owners = new Map(
        owning.flatMap(one => one.assigned.map(own => [topicPartitionKey(own), one.clientId] as const)),
      )
      return {
        ...{ type, state, assignor, coordinator, isPartial, size: group.members.length },
        ...totalLagOf(partitions),
        topics: [...byTopic(partitions).keys()],
        members: { ...members, rows: members.rows.map(member => memberOf(member, lags)) },
        partitions: {
          ...page,
          rows: page.rows.map(one => ({ ...one, owner: owners.get(topicPartitionKey(one)) })),
        },
      }
    },
  }),

  'DELETE /group': route({
    summary: 'Deletes an empty group and its offsets.',
    input: v.strictObject({ name: kafkaString }),
    right: ({ name }) => [onGroup(name, AclOperation.DELETE)],
    // In JSON, a character of a name takes up to six bytes.
    bodyBytesMax: 256 << 10,
    async serve({ name }, call) {
      const error = await deleteGroup(await call.client(), name)
      call.singleton(GroupStats).forget()
      if (error?.error === 'NON_EMPTY_GROUP')
        throw new KafkaError(error.error, 'the group has active members: stop them first')
      if (error) throw error
    },
  }),
}

/** Describes a group. It gives up long before the client would, so that the page soon says what is wrong. */
export async function findGroupDescription(
  { client, host }: ConsoleCall,
  name: string,
): Promise<GroupDetails> {
  const late = () => new KafkaError('COORDINATOR_NOT_AVAILABLE', "the group's coordinator is not responding")
  return withTimeout(host.clock, DESCRIBE_MS, describeGroup(await client(), name), late, 'console')
}

/** Returns whether some groups have no coordinator, and so are in nobody's list. */
async function lacksCoordinators(call: ConsoleCall): Promise<boolean> {
  const topics = await call.singleton(TopicStats).topics.read()
  return topics.some(({ name, leaderless }) => name === GROUP_TOPIC && leaderless > 0)
}

/** Adds the present lag to the rows of one page. */
async function withLags(
  call: ConsoleCall,
  groups: readonly Listed[],
  counts: (one: { topic: string }) => boolean,
) {
  const offsets = await offsetsOf(call.host, groups)
  const read = offsets.map(({ topics }) => topics.filter(counts))
  const ranges = await offsetRangesOf(call.host, [...new Set(read.flat().map(({ topic }) => topic))])
  const rows = []
  for (const [at, { nodeId: _, ...group }] of groups.entries()) {
    const partitions: PartitionLag[] = []
    await forEachInTurns(call.host, read[at]!, one => partitions.push(...lagsOf(one, ranges)))
    const timed = mostBehind(partitions, Math.ceil(TIMES_MAX / groups.length))
    await call.singleton(GroupStats).addTimes(timed, ranges)
    const topics = read[at]!.map(({ topic }) => topic)
    const isPartial = offsets[at]!.isPartial || partitions.some(({ lag }) => lag === null)
    rows.push({
      ...group,
      ...totalLagOf(partitions),
      isPartial,
      topics: topics.slice(0, 3),
      topicCount: topics.length,
    })
  }
  return rows
}

/** Returns the lag in each partition in which a group has an offset, or whose topic a member reads. */
async function partitionsOf(call: ConsoleCall, { group: name, coordinator, type, members }: GroupDetails) {
  const maySee = describable(call, onTopic)
  const { topics, isPartial } = (await offsetsOf(call.host, [{ name, nodeId: coordinator }]))[0]!
  const assigned = new Set(
    isPartial || type === 'share' ? [] : members.flatMap(one => one.assigned.map(({ topic }) => topic)),
  )
  for (const { topic } of topics) assigned.delete(topic)
  // In a classic group, a member writes the assignment, so it may name any topics and partitions.
  const existing = assigned.size > 0 ? await call.singleton(TopicStats).topics.read() : []
  const unread = existing
    .filter(({ name }) => assigned.has(name))
    .map(({ name: topic, partitions: length }) => ({
      topic,
      positions: Array.from({ length }, (_, partition): [number, null] => [partition, null]),
    }))
  const read = [...topics, ...unread].filter(({ topic }) => maySee(topic))
  const ranges = await offsetRangesOf(
    call.host,
    read.map(({ topic }) => topic),
  )
  const partitions = sortPartitions(read.flatMap(one => lagsOf(one, ranges)))
  return { partitions, ranges, isPartial: isPartial || partitions.some(({ lag }) => lag === null) }
}

function memberOf(member: DescribedMember, lags: ReadonlyMap<string, PartitionLag>) {
  const { memberId, instanceId, clientId, host, assigned, target = assigned, tasks } = member
  const owned = new Set(assigned.map(topicPartitionKey))
  return {
    ...{ memberId, instanceId, clientId, host },
    assigned: numbersByTopic(sortPartitions(assigned).slice(0, ASSIGNED_MAX)),
    hiddenCount: Math.max(0, assigned.length - ASSIGNED_MAX),
    /** Whether the coordinator wants it to have other partitions. */
    isMoving: target.length !== owned.size || target.some(one => !owned.has(topicPartitionKey(one))),
    tasks: tasks && { active: tasks.active.length, standby: tasks.standby.length + tasks.warmup.length },
    lag: totalLagOf([...owned].flatMap(key => lags.get(key) ?? [])).lag,
  }
}
