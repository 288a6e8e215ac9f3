import { RetentionClock } from '../../../src/base/retention-clock.ts'
import type { CoordinatorLog } from '../../../src/coordinator/coordinator-log.ts'
import { GroupCoordinator } from '../../../src/coordinator/group-coordinator.ts'
import type { GroupSettings } from '../../../src/coordinator/groups/group-settings.ts'
import type { ShareStateCalls } from '../../../src/coordinator/groups/share/share-states.ts'
import type { StateEngine } from '../../../src/storage/state/state-engine.ts'
import { ManualClock } from '../fakes/manual-clock.ts'
import { MemoryCoordinatorLog } from '../fakes/memory-coordinator-log.ts'
import { SeededRandom } from '../fakes/seeded-random.ts'
import { openStateEngine } from '../fakes/state-engine.ts'
import { strictTasks } from '../fakes/strict-tasks.ts'
import { TestTopics } from '../fakes/test-topics.ts'
import { subscription } from '../harness/group-script.ts'

export const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ'

/**
 * Opens a group coordinator that leads one partition, by default with a log in memory. The coordinator knows
 * two topics, `t` and `u`, with ten partitions each. A test can change `ids` to delete or replace a topic.
 */
export async function openCoordinator(
  options: {
    settings?: Partial<GroupSettings>
    log?: CoordinatorLog
    clock?: ManualClock
    partitions?: number
    engine?: StateEngine
    topics?: TestTopics
    seed?: number
    shareCalls?: ShareStateCalls
  } = {},
) {
  const { clock = new ManualClock(), log = new MemoryCoordinatorLog(), partitions = 1 } = options
  const { engine = openStateEngine(clock) } = options
  const warnings: string[] = []
  /**
   * The cause of each warning that was logged through `limited`. A real logger limits how often such a
   * warning appears, but this one keeps all of them.
   */
  const causes = new Set<string>()
  const logger = {
    info() {},
    warn: (_: object, text: string) => void warnings.push(text),
    limited(cause: string, _: object, text: string) {
      causes.add(cause)
      warnings.push(text)
    },
  }
  const ids: Record<string, string | undefined> = { t: TOPIC_ID, u: 'AAAAAAAAAAAAAAAAAAAAAg' }
  const { topics = new TestTopics(ids), seed = 1 } = options
  const coordinator = new GroupCoordinator({
    partitions: () => partitions,
    clock,
    tasks: strictTasks(clock),
    time: new RetentionClock(clock),
    random: new SeededRandom(seed),
    logger,
    topics,
    shareCalls: options.shareCalls ?? { initialize: async () => {}, delete: async () => {} },
    settings: { groupInitialRebalanceDelayMs: 0, ...options.settings },
  })
  await coordinator.runtime.lead(0, log, engine)
  return { coordinator, clock, log: log as MemoryCoordinatorLog, engine, warnings, causes, ids, topics }
}

export const client = { version: 9, clientId: 'client', clientHost: '/127.0.0.1' }

export function joinRequest(groupId: string, memberId = '') {
  return {
    groupId,
    memberId,
    groupInstanceId: null,
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 30_000,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: subscription(['t']) }],
    reason: null,
  }
}

export function syncRequest(
  groupId: string,
  memberId: string,
  generationId: number,
  members: readonly string[] = [],
) {
  return {
    groupId,
    memberId,
    generationId,
    groupInstanceId: null,
    protocolType: 'consumer',
    protocolName: 'range',
    assignments: members.map(member => ({ memberId: member, assignment: Buffer.from(`for ${member}`) })),
  }
}

export function commitRequest(
  groupId: string,
  offsets: Record<number, number>,
  { memberId = '', generation = -1, topic = 't', retentionTimeMs = -1 } = {},
) {
  return {
    groupId,
    memberId,
    generationIdOrMemberEpoch: generation,
    groupInstanceId: null,
    retentionTimeMs,
    topics: [
      {
        name: topic,
        topicId: TOPIC_ID,
        partitions: Object.entries(offsets).map(([partition, committedOffset]) => ({
          partitionIndex: Number(partition),
          committedOffset,
          committedLeaderEpoch: 4,
          committedMetadata: null as string | null,
        })),
      },
    ],
  }
}

export function fetchRequest(groupId: string, requireStable = false) {
  return {
    groupId: '',
    topics: [],
    groups: [{ groupId, memberId: null, memberEpoch: -1, topics: null }],
    requireStable,
  }
}

/** Returns all committed offsets of a group. The keys have the form `topic-partition`. */
export async function committed(
  coordinator: GroupCoordinator,
  groupId: string,
): Promise<Record<string, number>> {
  const { groups = [] } = await coordinator.fetchOffsets(fetchRequest(groupId), { version: 9 })
  const entries = groups[0]!.topics.flatMap(({ name, partitions }) =>
    partitions.map(partition => [`${name}-${partition.partitionIndex}`, partition.committedOffset] as const),
  )
  return Object.fromEntries(entries)
}

/** Makes a new member join a group and get its assignment. Returns the member's id. */
export async function joinAlone(
  coordinator: GroupCoordinator,
  clock: ManualClock,
  groupId: string,
): Promise<string> {
  const { memberId } = await coordinator.join(joinRequest(groupId), client)
  const joining = coordinator.join(joinRequest(groupId, memberId), client)
  await clock.advance(1)
  const { generationId = -1 } = await joining
  await coordinator.sync(syncRequest(groupId, memberId, generationId, [memberId]), { version: 5 })
  return memberId
}
