/**
 * Lists and promotes the scheduled jobs of a queue. Both read the whole schedule topic, or the partition of
 * one id, and need no worker.
 */
import { headersByName } from '../../../protocol/new-record.ts'
import { copyOfRecord } from '../../../protocol/record.ts'
import type { KafkaClient } from '../../kafka-client.ts'
import { isRetriableShareError } from '../../share/retry-backoff.ts'
import type { Job } from '../job.ts'
import { isFenced, ROUND, ScheduleDispatcher } from './schedule-dispatcher.ts'
import { ScheduleLog } from './schedule-log.ts'
import { contentOf } from './schedule-record.ts'
import { byTime, type ScheduleTable, type WaitingJob } from './schedule-table.ts'
import { findScheduleTopic, SCHEDULE_PARTITIONS, schedulePartitionOf } from './schedule-topic.ts'

/** A job that is waiting until it is due. */
export interface ScheduledJob extends Pick<Job, 'key' | 'value' | 'headers'> {
  readonly id: string
  /**
   * The time of the next run, in milliseconds since the Unix epoch. It can be in the past if no worker is
   * running.
   */
  readonly at: number
  /** The cron pattern of a repeating job. */
  readonly cron?: string
  /** The time zone of a repeating job. */
  readonly timeZone?: string
}

/** Chooses among the scheduled jobs. */
export interface JobSelection {
  readonly id?: string | undefined
  readonly untilMs: number
}

/** Workers report the records that have another format. */
const ignore = () => {}

/** Returns the first `limit` jobs, in the order of their times. */
export async function listScheduledJobs(
  client: KafkaClient,
  queue: string,
  selection: JobSelection,
  limit: number,
): Promise<ScheduledJob[]> {
  if (!(await findScheduleTopic(client, queue))) return []
  const logs = partitionsOf(selection).map(partition => new ScheduleLog(client, queue, partition, ignore))
  await Promise.all(logs.map(log => log.catchUp()))
  const waiting = logs.flatMap(log => select(log.table, selection).map(job => ({ ...job, log })))
  const first = waiting.sort(byTime).slice(0, limit)
  const found = new Map<WaitingJob, ScheduledJob>()
  for (const [log, jobs] of Map.groupBy(first, job => job.log)) {
    jobs.sort((a, b) => a.offset - b.offset)
    for (let start = 0; start < jobs.length; start += ROUND.jobs) {
      const some = jobs.slice(start, start + ROUND.jobs)
      const records = await log.read(some)
      for (const job of some) {
        const record = records.get(job.offset)
        if (!record) continue
        const { key, value, headers } = contentOf(copyOfRecord(record))
        const content = { key, value, headers: headersByName(headers, bytes => bytes) }
        found.set(job, { id: job.id, at: job.at, ...job.repetition, ...content })
      }
    }
  }
  return first.flatMap(job => found.get(job) ?? [])
}

/**
 * Delivers jobs now, and returns their number. It takes each partition over for a moment, and the worker
 * that owns it takes it back.
 */
export async function promoteScheduledJobs(
  client: KafkaClient,
  queue: string,
  selection: JobSelection,
): Promise<number> {
  if (!(await findScheduleTopic(client, queue))) return 0
  let count = 0
  for (const partition of partitionsOf(selection)) {
    const log = new ScheduleLog(client, queue, partition, ignore)
    // The jobs are chosen once. Otherwise a second attempt could promote the next run of a repeating job.
    let jobs: WaitingJob[] | undefined
    let pauses = client.pauses()
    const promoted = (more: number) => {
      count += more
      pauses = client.pauses()
    }
    for (;;) {
      try {
        const dispatcher = await ScheduleDispatcher.open(client, log)
        jobs ??= select(log.table, selection).sort(byTime)
        await dispatcher.promote(jobs, promoted)
        break
      } catch (error) {
        if (!(isFenced(error) || isRetriableShareError(error)) || !(await pauses.next())) throw error
      }
    }
  }
  return count
}

function partitionsOf({ id }: JobSelection): readonly number[] {
  return id === undefined ? SCHEDULE_PARTITIONS : [schedulePartitionOf(id)]
}

function select(table: ScheduleTable, { id, untilMs }: JobSelection): WaitingJob[] {
  const jobs = id === undefined ? table.list() : [table.find(id) ?? []].flat()
  return jobs.filter(({ at }) => at <= untilMs)
}
