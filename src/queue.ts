/**
 * The entry point `loggerhead/queue`: a topic as a queue of jobs. It is a Kafka client for share groups
 * (KIP-932), loads no broker code, and works with Apache Kafka too.
 */
import { isObject, rejectArgument, requireOptions } from './base/arguments.ts'
import { errorMessageOf } from './base/built-ins.ts'
import { NodeClock } from './base/node/node-clock.ts'
import { NodeNetwork } from './base/node/node-network.ts'
import { NodeRandom } from './base/node/node-random.ts'
import { CONNECT_OPTIONS, type ConnectOptions, clientFor } from './client/queue/connect-options.ts'
import { JobError } from './client/queue/job.ts'
import { type Queue, startQueue } from './client/queue/job-queue.ts'
import { type Handler, startWorker, type Worker, type WorkerOptions } from './client/queue/worker.ts'
import { toPlainNumber } from './protocol/setting-units.ts'

export type { Bytes } from './base/arguments.ts'
export type { ConnectOptions, SaslPassword, SaslToken, TlsOptions } from './client/queue/connect-options.ts'
export { type Job, JobError, type JobErrorCode, type ScheduledRun } from './client/queue/job.ts'
export type { Queue, ScheduleFilter } from './client/queue/job-queue.ts'
export type { AddedJob } from './client/queue/job-sender.ts'
export type { ScheduledJob } from './client/queue/schedules/scheduled-jobs.ts'
export type { DelayedTiming, FixedTiming, RepeatingTiming, Timing } from './client/queue/schedules/timing.ts'
export type { Handler, Worker, WorkerOptions } from './client/queue/worker.ts'
export type { NewRecord } from './protocol/new-record.ts'

/** Options for `openQueue`. */
export interface QueueOptions {
  /**
   * The topic that holds the jobs. If it is missing, it is created so that unfinished jobs never expire,
   * provided that the broker's settings allow creating topics on first use.
   */
  topic: string
}

const WORKER_OPTIONS = [
  'group',
  'topics',
  'concurrency',
  'from',
  'config',
  'schedules',
  'jobTimeoutMs',
  'closeTimeoutMs',
  'onError',
] as const

/**
 * Starts a worker that calls the handler for each job. If the handler returns, the job is accepted. If it
 * throws, the job runs again after a backoff, and becomes a dead letter after its last attempt. Delivery is
 * at least once, so make handlers idempotent.
 *
 * Resolves once the worker has joined its group. Rejects if an option is invalid, no broker is reachable, or
 * the broker refuses the worker. After that, the worker reconnects automatically and keeps the process alive
 * until you close it.
 *
 * @example
 * ```ts
 * import { work } from 'loggerhead/queue'
 *
 * const brokers = ['localhost:9092']
 * await work({ brokers, group: 'mailer', topics: ['mails'], concurrency: 20 }, async job => {
 *   if (job.value === null) return job.reject()
 *   await fetch('http://localhost:8025/send', { method: 'POST', body: String(job.value), signal: job.signal })
 * })
 * ```
 */
export async function work(options: ConnectOptions & WorkerOptions, handler: Handler): Promise<Worker> {
  if (!isObject(options))
    rejectArgument('the first argument of work', options, 'an object with brokers, group and topics')
  requireOptions(options, [...CONNECT_OPTIONS, ...WORKER_OPTIONS], 'work')
  const { onError = print } = options
  if (typeof onError !== 'function') rejectArgument('onError', onError, 'a function')
  const report = async (error: Error) => onError(error)
  return startWorker(
    connect(options),
    { ...options, ...withPlainNumbers(options), onError: error => void report(error).catch(print) },
    handler,
  )
}

/** Converts the units in the settings of a group. The worker reports a `config` that is no object. */
function withPlainNumbers({ config }: WorkerOptions): Pick<WorkerOptions, 'config'> {
  if (!isObject(config)) return {}
  const entries = Object.entries(config).map(([name, value]) => [name, toPlainNumber(name, String(value))])
  return { config: Object.fromEntries(entries) }
}

/**
 * Opens a topic for adding jobs. A job is an ordinary record, so any Kafka producer can add jobs too. Rejects
 * if an option is invalid, no broker is reachable, or the topic cannot be used.
 *
 * @example
 * ```ts
 * import { openQueue } from 'loggerhead/queue'
 *
 * await using mails = await openQueue({ brokers: ['localhost:9092'], topic: 'mails' })
 * await mails.add({ value: { to: 'ada@example.com', subject: 'Welcome' } })
 * ```
 */
export async function openQueue(options: ConnectOptions & QueueOptions): Promise<Queue> {
  requireOptions(options, [...CONNECT_OPTIONS, 'topic'], 'openQueue')
  if (typeof options.topic !== 'string') rejectArgument('topic', options.topic, 'the name of a topic')
  return startQueue(connect(options), options.topic)
}

function connect(options: ConnectOptions) {
  const clock = new NodeClock({ keepsAlive: true })
  return clientFor(options, { clock, network: new NodeNetwork(), random: new NodeRandom() })
}

/** Prints an error, with the stack of what a handler has thrown. */
function print(error: unknown): void {
  const thrown = error instanceof JobError && error.code === 'failed' ? error.cause : undefined
  const frames = Error.isError(thrown) ? (thrown.stack?.match(/\n\s+at .*/g) ?? []) : []
  process.stderr.write(`loggerhead/queue: ${errorMessageOf(error)}${frames.join('')}\n`)
}
