/**
 * Delivers the scheduled jobs of a worker's topics. The workers of a topic share the partitions of its
 * schedule topic through a consumer group, which has the name of that topic.
 *
 * The group only spreads the work: transactions decide who delivers. So a member keeps delivering during a
 * rebalance, and does not read a partition again that stays with it.
 *
 * A worker creates nothing for a topic without scheduled jobs. It only asks whether they have appeared.
 */
import { backoffMs } from '../../../base/backoff.ts'
import { interruptiblePause, waitAtMost } from '../../../base/clock.ts'
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import type { KnownTopic } from '../../cluster-view.ts'
import { GroupMembership, SHORT_SESSION } from '../../group-membership.ts'
import { findGroup } from '../../groups.ts'
import type { KafkaClient } from '../../kafka-client.ts'
import { isRetriableShareError, RetryBackoff } from '../../share/retry-backoff.ts'
import { isFenced, ScheduleDispatcher } from './schedule-dispatcher.ts'
import { ScheduleLog } from './schedule-log.ts'
import { SCHEDULE_PARTITIONS, scheduleTopicOf } from './schedule-topic.ts'

export interface JobSchedulerOptions {
  readonly topics: readonly string[]
  /** Keeps the jobs of aborted transactions from the worker's group. Resolves with the error if it cannot. */
  ensureIsolation(): Promise<Error | undefined>
  /** Must not throw. */
  onError(error: Error): void
}

/** The pauses between two looks for schedule topics. They are short at first, because tests are short. */
const LOOK = { minMs: 25, maxMs: 1_000, factor: 1.3 }
/** The pauses of a worker that lacks a right. A broker logs each request that it denies. */
const DENIED = { minMs: 5_000, maxMs: 60_000 }

/** Repeats a step until it is stopped, and pauses after each failure. */
class Loop {
  readonly #client: KafkaClient
  readonly #pauses = new Set<() => void>()
  isStopped = false

  constructor(client: KafkaClient) {
    this.#client = client
  }

  /** A step that goes on for long calls `succeeded` whenever it has made progress. */
  async run(step: (succeeded: () => void) => Promise<void>, report: (error: Error) => void): Promise<void> {
    const { clock, timeoutMs } = this.#client
    const isExpected = (error: unknown) => isRetriableShareError(error) || isFenced(error)
    const backoff = new RetryBackoff(clock, timeoutMs, report, isExpected)
    while (!this.isStopped)
      await step(() => backoff.succeeded()).catch(error =>
        this.isStopped ? undefined : this.pause(backoff.failed(error)),
      )
  }

  async pause(ms: number): Promise<void> {
    if (!this.isStopped) await interruptiblePause(this.#client.clock, ms, 'scheduler', this.#pauses)
  }

  wake(): void {
    for (const end of this.#pauses) end()
  }

  stop(): void {
    this.isStopped = true
    this.wake()
  }
}

export class JobScheduler {
  readonly #client: KafkaClient
  readonly #options: JobSchedulerOptions
  readonly #loop: Loop
  readonly #members = new Map<string, SchedulerMember>()
  /** The topics for which the user has lacked a right, each with the time for the next look. */
  readonly #denied = new Map<string, { readonly times: number; readonly untilMs: number }>()
  #looks = 0

  /** Starts the scheduler. The caller closes the client, after `close`. */
  constructor(client: KafkaClient, options: JobSchedulerOptions) {
    this.#client = client
    this.#options = options
    this.#loop = new Loop(client)
    // The share consumer reports brokers that cannot be reached.
    const ignore = () => {}
    void this.#loop.run(() => this.#look(), ignore)
  }

  /** Finishes the transactions that are under way, and leaves the groups. Takes at most the timeout. */
  async close(): Promise<void> {
    this.#loop.stop()
    await Promise.all(Array.from(this.#members.values(), member => member.close()))
  }

  async #look(): Promise<void> {
    const { clock, view } = this.#client
    const queues = this.#options.topics.filter(
      queue => (this.#denied.get(queue)?.untilMs ?? 0) <= clock.mono(),
    )
    if (queues.length > 0) await this.#client.refresh(queues.map(scheduleTopicOf))
    for (const queue of queues) await this.#update(queue, view.topics.get(scheduleTopicOf(queue))!)
    await this.#loop.pause(backoffMs(this.#looks++, LOOK))
  }

  /** A worker that lacks a right leaves the group for a while, so that the others get its partitions. */
  async #update(queue: string, { name, errorCode, topicId }: KnownTopic): Promise<void> {
    const member = this.#members.get(queue)
    const isHidden = errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    const isDenied = isHidden || member?.isDenied
    const isOther = errorCode === ErrorCode.NONE && topicId !== member?.topicId
    if (isHidden && (member || !this.#denied.has(queue))) {
      const text = `this worker cannot deliver scheduled jobs: access to ${name} is denied`
      this.#options.onError(new Error(`${text}. Grant access, or set schedules: false`))
    }
    if (member && (isDenied || isOther || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) {
      await member.close()
      this.#members.delete(queue)
      this.#looks = 0
    }
    if (isDenied) {
      const times = this.#denied.get(queue)?.times ?? 0
      this.#denied.set(queue, {
        times: times + 1,
        untilMs: this.#client.clock.mono() + backoffMs(times, DENIED),
      })
    } else if (isOther && !this.#loop.isStopped)
      this.#members.set(queue, new SchedulerMember(this.#client, this.#options, queue, topicId))
  }
}

/** The member of the group of one schedule topic. */
class SchedulerMember {
  readonly topicId: string
  readonly #shared: KafkaClient
  /** A request to join occupies its connection until the rebalance ends. */
  readonly #client: KafkaClient
  readonly #queue: string
  readonly #loop: Loop
  readonly #membership: GroupMembership
  readonly #report: (error: Error) => void
  readonly #owners = new Map<number, PartitionOwner>()
  isDenied = false
  #mustJoin = true
  #closing: Promise<void> | undefined

  constructor(shared: KafkaClient, options: JobSchedulerOptions, queue: string, topicId: string) {
    const name = scheduleTopicOf(queue)
    this.topicId = topicId
    this.#shared = shared
    this.#client = shared.clone()
    this.#queue = queue
    this.#loop = new Loop(this.#client)
    this.#report = cause => {
      const isDenial = cause instanceof KafkaError && cause.error.endsWith('AUTHORIZATION_FAILED')
      if (isDenial && this.isDenied) return
      this.isDenied ||= isDenial
      options.onError(new Error(`scheduled jobs of ${queue}: ${explain(cause, name)}`, { cause }))
    }
    this.#membership = new GroupMembership(this.#client, {
      group: name,
      topics: [name],
      sharing: { protocolType: 'loggerhead-scheduler', partitionCount: SCHEDULE_PARTITIONS.length },
      ...SHORT_SESSION,
      rebalancing: () => {
        this.#mustJoin = true
        this.#loop.wake()
      },
    })
    void this.#run()
    void this.#isolate(options)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { clock, timeoutMs } = this.#shared
    this.#loop.stop()
    await this.#client.close()
    const closed = Promise.all(Array.from(this.#owners.values(), owner => owner.close()))
    const left = closed.then(() => this.#membership.leave(this.#shared)).catch(() => {})
    await waitAtMost(clock, timeoutMs, left, 'scheduler-close')
  }

  async #run(): Promise<void> {
    // An empty group waits for more members, by default for three seconds. Jobs are due meanwhile.
    const isEmpty = await findGroup(this.#client, scheduleTopicOf(this.#queue)).then(
      found => !found?.members.length,
      () => false,
    )
    if (isEmpty) await this.#own(SCHEDULE_PARTITIONS)
    await this.#loop.run(() => this.#step(), this.#report)
  }

  /** The right may be granted later, or the controller may come back. */
  async #isolate(options: JobSchedulerOptions): Promise<void> {
    for (let times = 0; !this.#loop.isStopped; times++) {
      const error = await options.ensureIsolation()
      if (!error || this.#loop.isStopped) return
      if (times === 0) this.#report(new Error(`they may run twice after a crash: ${error.message}`))
      await this.#loop.pause(backoffMs(times, DENIED))
    }
  }

  async #step(): Promise<void> {
    if (!this.#mustJoin) return this.#loop.pause(SHORT_SESSION.sessionTimeoutMs)
    const assigned = await this.#membership.join()
    this.#mustJoin = false
    await this.#own(assigned.map(({ partition }) => partition))
  }

  async #own(assigned: readonly number[]): Promise<void> {
    for (const partition of SCHEDULE_PARTITIONS) {
      const owner = this.#owners.get(partition)
      if (this.#loop.isStopped || assigned.includes(partition) === (owner !== undefined)) continue
      if (owner) {
        await owner.close()
        this.#owners.delete(partition)
      } else {
        const client = this.#shared.clone()
        const log = new ScheduleLog(client, this.#queue, partition, this.#report)
        this.#owners.set(partition, new PartitionOwner(client, log, this.#report, () => !this.#mustJoin))
      }
    }
  }
}

/** Keeps a dispatcher at work. It owns its client, because a fetch that waits occupies its connection. */
class PartitionOwner {
  readonly #client: KafkaClient
  readonly #loop: Loop
  #dispatcher: ScheduleDispatcher | undefined

  /** While `isAssigned` returns false, another member may own the partition, and is not fenced again. */
  constructor(
    client: KafkaClient,
    log: ScheduleLog,
    report: (error: Error) => void,
    isAssigned: () => boolean,
  ) {
    this.#client = client
    this.#loop = new Loop(client)
    let isFirst = true
    const dispatch = async (succeeded: () => void) => {
      if (!isFirst && !isAssigned()) return this.#loop.pause(LOOK.minMs)
      isFirst = false
      this.#dispatcher = undefined
      this.#dispatcher = await ScheduleDispatcher.open(client, log)
      while (!this.#loop.isStopped) await this.#dispatcher.step(report).then(succeeded)
    }
    void this.#loop.run(dispatch, report)
  }

  async close(): Promise<void> {
    const { clock, timeoutMs } = this.#client
    this.#loop.stop()
    if (this.#dispatcher) await waitAtMost(clock, timeoutMs, this.#dispatcher.idle(), 'scheduler-close')
    await this.#client.close()
  }
}

/** Brokers do not say which right is missing. */
function explain(error: Error, scheduleTopic: string): string {
  const name = error instanceof KafkaError ? error.error : undefined
  if (name === 'GROUP_AUTHORIZATION_FAILED') return `this user needs READ on the group ${scheduleTopic}`
  if (name !== 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED') return error.message
  return `this user needs WRITE on transactional ids with the prefix ${scheduleTopic}-`
}
