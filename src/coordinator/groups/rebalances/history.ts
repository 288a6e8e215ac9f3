/**
 * Remembers the last rebalances of the groups that this broker coordinates, or has coordinated.
 *
 * A finished rebalance is kept as JSON. So its size is known, and it refers to nothing of its group.
 *
 * Invariants:
 * - All groups together take at most `BYTES_MAX`. The group that has been quiet longest is forgotten first.
 * - One group takes at most a tenth of that, so a group that never settles leaves room for the others.
 * - Only the first and the last event of a rebalance cost time for each member.
 */
import type { Clock } from '../../../base/clock.ts'
import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import type { Group, GroupType } from '../group.ts'
import { estimateHeapBytes } from '../group-memory.ts'
import { countItems } from '../heartbeat/assignment.ts'
import type { TopicDirectory } from '../topic-directory.ts'
import type { RebalanceEvent, RebalanceParticipant, RebalanceStep } from './event.ts'
import { flowsOf, type PartitionFlow } from './flows.ts'

/** A member, with its names cut to `TEXT_MAX`. */
type MemberName = Omit<RebalanceParticipant, 'assignment'>

export interface Rebalance {
  readonly groupType: GroupType
  /** Time on the wall clock. Each `afterMs` counts from it. */
  readonly beganAt: number
  durationMs: number
  /** It is `interrupted` if the group has moved to another coordinator, or has changed its type. */
  state: 'running' | 'ended' | 'interrupted'
  /** The generation or the epoch that it has led to. */
  generation?: number
  readonly membersBefore: number
  membersAfter?: number
  /** The first steps, of which the first is the cause. */
  readonly steps: (Omit<RebalanceStep, 'member'> & { member: MemberName | undefined; afterMs: number })[]
  stepCount: number
  /** The member that was the last to do its part. */
  slowest?: { member: MemberName; afterMs: number }
  /** While it runs: the first of the members that have yet to do their part. */
  awaited?: { members: MemberName[]; count: number }
  /** The largest flows, those that moved first. Missing if the assignments could not be compared. */
  partitions?: { flows: PartitionFlow<MemberName>[]; flowCount: number; moved: number; kept: number }
}

/** A group that reports its rebalances. */
interface RebalancingGroup extends Pick<Group, 'id' | 'type' | 'protocolType' | 'generation'> {
  /** Returns the members for which the running rebalance waits. */
  awaitedMembers(): RebalanceParticipant[]
}

interface Running {
  readonly group: RebalancingGroup
  readonly rebalance: Rebalance
  readonly beganMono: number
  /** Undefined if the assignments are too large to keep. */
  readonly before: readonly RebalanceParticipant[] | undefined
  bytes: number
}

interface GroupHistory {
  /** The group's partition of `__consumer_offsets`. */
  readonly partitionIndex: number
  /** Oldest first. */
  readonly finished: string[]
  finishedBytes: number
  running?: Running | undefined
  lastBeganAt: number
  /** The size with which the group counts towards `BYTES_MAX`. */
  bytes: number
}

const REBALANCES_MAX = 50
const BYTES_MAX = 32 << 20
const FINISHED_BYTES_MAX = 512 << 10
const ASSIGNMENTS_BYTES_MAX = 2 << 20
const STEPS_MAX = 8
const FLOWS_MAX = 16
const TEXT_MAX = 250
/** An estimate for a running rebalance without its assignments. */
const RUNNING_BYTES = 1_024

export class RebalanceHistory {
  readonly #clock: Pick<Clock, 'mono' | 'wall'>
  readonly #topics: TopicDirectory
  /** In the order in which their last rebalances began. */
  readonly #groups = new LongKeyMap<GroupHistory>()
  #bytes = 0
  #since: number

  constructor(clock: Pick<Clock, 'mono' | 'wall'>, topics: TopicDirectory) {
    this.#since = clock.wall()
    this.#clock = clock
    this.#topics = topics
  }

  /** Time on the wall clock after which no group has been forgotten for lack of room. */
  get since(): number {
    return this.#since
  }

  /** Returns the ids of the groups, beginning with the one that has rebalanced last. */
  groupIds(): string[] {
    return [...this.#groups.keys()].reverse()
  }

  /** Returns how many rebalances of a group are remembered, and the newest of them, newest first. */
  of(groupId: string, limit = REBALANCES_MAX): { count: number; rebalances: Rebalance[] } {
    const { finished = [], running } = this.#groups.get(groupId) ?? {}
    const rebalances: Rebalance[] = running ? [this.#describe(running)] : []
    const count = Math.min(REBALANCES_MAX, finished.length + rebalances.length)
    for (const text of finished.toReversed()) if (rebalances.length < limit) rebalances.push(JSON.parse(text))
    return { count, rebalances }
  }

  /** Takes in the events of one step. Those of a rebalance whose beginning is not known are dropped. */
  record(group: RebalancingGroup, events: readonly RebalanceEvent[], partitionIndex: number): void {
    for (const event of events) {
      if (event.type === 'began') this.#begin(group, event.members, partitionIndex)
      const running = this.#groups.get(group.id)?.running
      if (!running) continue
      const { rebalance } = running
      const afterMs = this.#clock.mono() - running.beganMono
      if (event.type === 'arrived') rebalance.slowest = { member: nameOf(event.member), afterMs }
      else if (event.type === 'ended') this.#end(running, event.members)
      else if (event.type === 'step' && rebalance.stepCount++ < STEPS_MAX) {
        const { kind, member, reason, timeoutMs } = event
        const step = {
          kind,
          member: member && nameOf(member),
          reason: reason && cut(reason),
          timeoutMs,
          afterMs,
        }
        rebalance.steps.push(step)
        running.bytes += estimateHeapBytes(step)
        this.#account(group.id)
      }
    }
  }

  /** Ends the running rebalance of a group, if there is one, because no more events will come. */
  interrupt(groupId: string): void {
    const running = this.#groups.get(groupId)?.running
    if (running) this.#finish(running, 'interrupted')
  }

  forget(groupId: string): void {
    this.#bytes -= this.#groups.get(groupId)?.bytes ?? 0
    this.#groups.delete(groupId)
  }

  /** Forgets the groups of a partition that another coordinator has deleted. */
  keepOnly(partitionIndex: number, existing: ReadonlyMap<string, unknown>): void {
    for (const [groupId, history] of this.#groups)
      if (history.partitionIndex === partitionIndex && !existing.has(groupId)) this.forget(groupId)
  }

  #begin(group: RebalancingGroup, members: readonly RebalanceParticipant[], partitionIndex: number): void {
    const history = this.#groups.get(group.id) ?? {
      partitionIndex,
      finished: [],
      finishedBytes: 0,
      lastBeganAt: 0,
      bytes: 0,
    }
    this.#groups.delete(group.id)
    this.#groups.set(group.id, history)
    const bytes = bytesOf(members)
    const before = bytes <= ASSIGNMENTS_BYTES_MAX ? members : undefined
    const rebalance: Rebalance = {
      groupType: group.type,
      beganAt: this.#clock.wall(),
      durationMs: 0,
      state: 'running',
      membersBefore: members.length,
      steps: [],
      stepCount: 0,
    }
    const beganMono = this.#clock.mono()
    history.lastBeganAt = rebalance.beganAt
    history.running = { group, rebalance, beganMono, before, bytes: RUNNING_BYTES + (before ? bytes : 0) }
    this.#account(group.id)
  }

  #end(running: Running, members: readonly RebalanceParticipant[]): void {
    const { group, rebalance, before } = running
    rebalance.generation = group.generation
    rebalance.membersAfter = members.length
    const isSmall = before && bytesOf(members) <= ASSIGNMENTS_BYTES_MAX
    const flows = isSmall ? flowsOf(group, this.#topics, before, members) : undefined
    if (flows) rebalance.partitions = summaryOf(flows)
    this.#finish(running, 'ended')
  }

  #finish({ group, rebalance, beganMono }: Running, state: Rebalance['state']): void {
    const history = this.#groups.get(group.id)!
    const text = JSON.stringify({ ...rebalance, state, durationMs: this.#clock.mono() - beganMono })
    history.running = undefined
    history.finished.push(text)
    history.finishedBytes += estimateHeapBytes(text)
    while (history.finished.length > REBALANCES_MAX || history.finishedBytes > FINISHED_BYTES_MAX)
      history.finishedBytes -= estimateHeapBytes(history.finished.shift())
    this.#account(group.id)
  }

  #account(groupId: string): void {
    const history = this.#groups.get(groupId)!
    const bytes = estimateHeapBytes(groupId) + history.finishedBytes + (history.running?.bytes ?? 0)
    this.#bytes += bytes - history.bytes
    history.bytes = bytes
    while (this.#bytes > BYTES_MAX) {
      const [quietest, { lastBeganAt }] = this.#groups.entries().next().value!
      this.#since = lastBeganAt
      this.forget(quietest)
    }
  }

  #describe({ group, rebalance, beganMono }: Running): Rebalance {
    const members = group.awaitedMembers()
    const awaited = { members: members.slice(0, STEPS_MAX).map(nameOf), count: members.length }
    return { ...rebalance, durationMs: this.#clock.mono() - beganMono, awaited }
  }
}

function summaryOf(flows: PartitionFlow<RebalanceParticipant>[]): NonNullable<Rebalance['partitions']> {
  const countOf = (isKept: boolean) =>
    flows.reduce((sum, one) => sum + (one.isKept === isKept ? one.count : 0), 0)
  const largest = flows
    .sort((a, b) => Number(a.isKept) - Number(b.isKept) || b.count - a.count)
    .slice(0, FLOWS_MAX)
    .map(flow => ({
      ...flow,
      from: flow.from && nameOf(flow.from),
      to: flow.to && nameOf(flow.to),
      samples: flow.samples.map(({ topic, partitions }) => ({
        topic: cut(topic),
        partitions: partitions.sort((a, b) => a - b),
      })),
    }))
  return { flows: largest, flowCount: flows.length, moved: countOf(false), kept: countOf(true) }
}

/** Estimates the memory that members keep alive. Bytes count as what they become when they are decoded. */
function bytesOf(members: readonly RebalanceParticipant[]): number {
  let bytes = 0
  for (const { memberId, instanceId, clientId, assignment } of members) {
    bytes += 256 + estimateHeapBytes(memberId) + estimateHeapBytes(instanceId) + estimateHeapBytes(clientId)
    bytes += Buffer.isBuffer(assignment) ? 8 * assignment.length : 96 * countItems(assignment)
  }
  return bytes
}

function nameOf({ memberId, instanceId, clientId, clientHost }: RebalanceParticipant): MemberName {
  return {
    memberId: cut(memberId),
    instanceId: instanceId && cut(instanceId),
    clientId: cut(clientId),
    clientHost,
  }
}

/** Cuts out the middle, because ids differ at their ends. It copies, since a slice would retain all. */
function cut(text: string): string {
  if (text.length <= TEXT_MAX) return text
  return Buffer.from(`${text.slice(0, TEXT_MAX - 41)}…${text.slice(-40)}`).toString()
}
