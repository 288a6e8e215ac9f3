/** Defects in the delivery of records to share groups, and of scheduled jobs to their queue. */
import type { Mutant } from './mutant.ts'

const SHARING = 'src/broker/share-groups'
const PARTITION = 'src/coordinator/delivery/share-partition.ts'
const SCHEDULES = 'src/client/queue/schedules'
const STATES = 'src/coordinator/share-state'

export const queueMutants: readonly Mutant[] = [
  {
    breaks: 'a queue confirms an acknowledgement before it is durable',
    file: `${SHARING}/acknowledge.ts`,
    text: '? undefined : queue.saved()',
    instead: '? undefined : undefined',
  },
  {
    breaks: 'the replaced leader of a queue can still store its state',
    file: `${STATES}/share-state.ts`,
    text: 'leaderEpoch !== UNCHECKED && leaderEpoch < state.leaderEpoch',
    instead: 'false',
  },
  {
    breaks: 'the replaced leader of a queue delivers a record that was accepted at its successor',
    file: `${SHARING}/share-queue.ts`,
    text: 'this.#ledAt > time ? undefined : this.partition.replica.confirm()',
    instead: 'undefined',
  },
  {
    breaks: 'the stored start offset of a queue passes a released record',
    file: PARTITION,
    text: 'const { start: startOffset, sizes } = this.ranges',
    instead: `const { all, end, sizes } = this.ranges
    const startOffset = all.find(({ status }) => !/released|finished/.test(status.state))?.first ?? end`,
  },
  {
    breaks: 'a queue archives a record before its dead letter is written',
    file: `${SHARING}/dead-letters.ts`,
    text: '    const timestamp = clock.wall()\n',
    instead: `    const timestamp = clock.wall()
    for (const { sourceOffset } of letters) source.archive(sourceOffset, sourceOffset, 0)\n`,
  },
  {
    breaks: 'the next leader of a queue forgets the dead letters that are not written yet',
    file: PARTITION,
    text: 'this.#recordChange(range, DeliveryState.ARCHIVING)',
    instead: 'this.#recordChange(range, DeliveryState.ARCHIVED)',
  },
  {
    breaks: 'a new queue does not store its start offset',
    file: `${SHARING}/share-queue.ts`,
    text: "        await states.call('write', this.#key, { ...state, ...epochs })\n",
  },
  {
    breaks: 'the locks of a queue end after half of their time',
    file: PARTITION,
    text: 'const until = this.#deadline(now + this.#group.settings.lockMs)',
    instead: 'const until = this.#deadline(now + this.#group.settings.lockMs / 2)',
  },
  {
    breaks: 'a queue delivers aborted records',
    file: 'src/broker/fetching/slice-batches.ts',
    text: 'abortedIn !== undefined || isControl',
    instead: 'isControl',
  },
  {
    breaks: 'the log of the states is shortened without a snapshot of each queue',
    file: `${STATES}/share-state-partition.ts`,
    text: 'stored && stored.snapshotOffset < cut',
    instead: 'false',
  },
  {
    breaks: 'a worker delivers a scheduled job without reading the partition to its end first',
    file: `${SCHEDULES}/schedule-dispatcher.ts`,
    text: 'await this.#log.catchUp()\n    const ids',
    instead: 'const ids',
  },
  {
    breaks: 'a scheduled job is delivered early, when its replaced version is removed',
    file: `${SCHEDULES}/schedule-dispatcher.ts`,
    text: 'job.at <= nowMs && ',
  },
  {
    breaks: 'a repeating job makes up for each run that it has missed',
    file: `${SCHEDULES}/schedule-dispatcher.ts`,
    text: 'Math.max(at, nowMs)',
    instead: 'at',
  },
  {
    breaks: 'the marks of an aborted transaction remove their scheduled jobs',
    file: `${SCHEDULES}/schedule-log.ts`,
    text: 'abortedTransactions ?? []',
    instead: '[]',
  },
  {
    breaks: 'the mark of a scheduled job erases a newer one with its id',
    file: `${SCHEDULES}/schedule-record.ts`,
    text: "random.bytes(9).toString('base64url')",
    instead: "'v'",
  },
]
