/**
 * Runs the rounds of all tiered partitions that this broker leads, and the purges if it is the controller.
 * It keeps what has gone wrong for the health checks.
 *
 * Invariants:
 * - Few rounds upload at a time, because each holds a piece in memory. The others wait in order of arrival.
 * - Total retention does not wait for rounds, so it goes on while the store hangs.
 * - After a failure, a partition waits twice as long as before, up to a minute.
 */
import type { BackgroundTask } from '../../base/background-tasks.ts'
import { backoffMs } from '../../base/backoff.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { PartitionTier } from '../../cluster/partitions/partition-tier.ts'
import type { TieredReplica } from '../../cluster/partitions/remote-reader.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { topicPrefix } from '../format/names.ts'
import { RemoteMetadataCache, RemotePartition } from '../format/remote-partition.ts'
import { type AdoptionOptions, admitIfComplete, adoptHistory } from './adoption.ts'
import { untieredOutcome } from './older-settings.ts'
import { type EditManifest, PartitionArchiver, SupersededError } from './partition-archiver.ts'
import { RemoteCompactor } from './remote-compactor.ts'
import { RemotePurger } from './remote-purger.ts'
import { RoundSlots } from './round-slots.ts'
import { SourceStores } from './source-stores.ts'
import { takeOverManifest } from './take-over.ts'
import type { TierContext } from './tier-context.ts'

const CONCURRENT_TAKE_OVERS = 16
const MOUNT_INTERVAL_MS = 10_000
const BACK_OFF_MS_MAX = 60_000

/** Work that is tried again and again, one attempt at a time. */
class Task {
  isRunning = false
  failures = 0
  retryAt = 0
  /** Why the last attempt has failed. Undefined after a success. */
  problem: string | undefined
}

/** A tiered partition in one term of this broker's leadership. */
interface Led {
  readonly term: number
  readonly tier: PartitionTier
  readonly round: PartitionArchiver
  readonly looking: Task
  readonly running: Task
  readonly deleting: Task
  readonly confirming: Task
  readonly rewriter: RemoteCompactor
  readonly rewriting: Task
}

export class ArchiverScheduler {
  /** Totals since the start, for metrics. */
  readonly counters = { rounds: 0, failures: 0 }
  /** Returns why this cluster may only read the bucket, if that is so. */
  whyReadOnly: () => string | undefined = () => undefined
  readonly #context: TierContext
  readonly #cache = new RemoteMetadataCache()
  /** By topic id, the beginning of the URLs that the cache may have. */
  readonly #cachedTopics = new Map<string, string>()
  readonly #slots: RoundSlots
  readonly #cleaning = new Semaphore(1)
  /** Mounts have slots of their own, so that a source that hangs holds up no uploads. */
  readonly #takeOvers = new Semaphore(CONCURRENT_TAKE_OVERS)
  readonly #sources: SourceStores
  readonly #led = new Map<Partition, Led>()
  readonly #purges: RemotePurger
  readonly #purging = new Task()
  readonly #task: BackgroundTask

  constructor(context: TierContext) {
    this.#context = context
    this.#sources = new SourceStores(context.openSource)
    this.#slots = new RoundSlots(context.clock)
    this.#purges = new RemotePurger(context, () => !this.whyReadOnly())
    const everyMs = () => context.settings.taskIntervalMs
    this.#task = context.tasks.create('tiering', { everyMs }, () => this.#tick())
    this.#task.schedule(0)
  }

  /** The present problems, each with what it concerns: a partition, or the purges. */
  get problems(): { subject: string; problem: string }[] {
    const tasks = [...this.#led.keys()].map(one => ({
      subject: one.log.folder,
      problem: this.problemOf(one),
    }))
    return [...tasks, { subject: 'purges', problem: this.#purging.problem }].flatMap(
      ({ subject, problem }) => (problem === undefined ? [] : { subject, problem }),
    )
  }

  /** Returns the work on a partition that this broker leads. */
  roundOf(partition: Partition): PartitionArchiver | undefined {
    return this.#led.get(partition)?.round
  }

  /** Lets a partition that this broker leads continue what the bucket has; see `adoption`. */
  async adopt(partition: Partition, options: AdoptionOptions): Promise<string> {
    partition.log.requireUsable()
    if (!partition.tier) return untieredOutcome(this.#context.cluster, partition, this.archiveOf(partition))
    if (partition.tier.isReadOnly) return 'it does not upload'
    const outcome = await adoptHistory(this.#context, partition, this.archiveOf(partition), options)
    this.#led.delete(partition) // its problem and its back-off are over
    const { folder } = partition.log
    this.#context.logger.info({ event: 'remote-adopted', partition: folder }, `adopted ${folder}: ${outcome}`)
    return outcome
  }

  /** Returns why the last attempt has failed for a partition that this broker leads. */
  problemOf(partition: Partition): string | undefined {
    const led = this.#led.get(partition)
    return (
      led?.running.problem ??
      led?.looking.problem ??
      led?.rewriting.problem ??
      led?.deleting.problem ??
      led?.confirming.problem
    )
  }

  archiveOf({ topic, topicId, index, log }: TieredReplica): RemotePartition {
    const source = log.settings.tier?.source
    const { store, prefix } = source
      ? this.#sources.find(source)
      : { store: this.#context.store, prefix: topicPrefix(topic, topicId) }
    if (!this.#cachedTopics.has(topicId)) this.#cachedTopics.set(topicId, `${store.url}/${prefix}`)
    return new RemotePartition(store, prefix, index, this.#cache)
  }

  /** Begins no further work. Work under way fails when the store and the logs are closed. */
  close(): void {
    this.#task.stop()
    this.#slots.close()
    this.#context.quota.close()
    this.#sources.keepOnly([])
  }

  async #tick(): Promise<void> {
    const { cluster, time, turns } = this.#context
    time.read()
    for (const [partition, led] of this.#led) if (!isCurrent(partition, led)) this.#led.delete(partition)
    if (!cluster.isController) this.#purging.problem = undefined
    else if (!this.whyReadOnly()) void this.#attempt(this.#purging, 'purges', () => this.#purges.run())
    const tiered = [...cluster.partitions].filter(({ tier }) => tier)
    this.#sources.keepOnly(tiered.flatMap(({ log }) => log.settings.tier?.source ?? []))
    for (const partition of tiered) {
      const led = this.#ledOf(partition)
      if (led) void this.#attempt(led.looking, partition.log.folder, () => this.#look(partition, led))
      await turns.pause()
    }
    await this.#releaseDeletedTopics()
  }

  /** The metadata of a deleted topic would otherwise stay until the cache is full. */
  async #releaseDeletedTopics(): Promise<void> {
    const { cluster, turns } = this.#context
    for (const [topicId, prefix] of this.#cachedTopics) {
      if (cluster.metadata.findTopicById(topicId)) continue
      this.#cachedTopics.delete(topicId)
      this.#cache.deleteBelow(prefix)
      await turns.pause()
    }
  }

  #ledOf(partition: Partition): Led | undefined {
    const { tier, replica, log } = partition
    if (!tier || !replica.isServing || !log.isUsable) return undefined
    if (!this.#led.has(partition)) this.#led.set(partition, this.#lead(partition, tier))
    return this.#led.get(partition)
  }

  #lead(partition: Partition, tier: PartitionTier): Led {
    const [context, archive] = [this.#context, this.archiveOf(partition)]
    const runRound = (edit: EditManifest) => this.#runRound(partition, led, edit)
    const led: Led = {
      term: partition.replica.term,
      tier,
      round: new PartitionArchiver(context, partition, archive, {
        isResting: () => context.clock.mono() < led.deleting.retryAt,
        attempt: work => this.#attempt(led.deleting, partition.log.folder, work),
      }),
      rewriter: new RemoteCompactor({ context, partition, archive, cleaning: this.#cleaning, runRound }),
      looking: new Task(),
      running: new Task(),
      deleting: new Task(),
      confirming: new Task(),
      rewriting: new Task(),
    }
    return led
  }

  async #takeOver(partition: Partition, led: Led): Promise<void> {
    const { clock, settings } = this.#context
    const beganAt = clock.mono()
    await this.#takeOvers.run(async () => {
      if (!this.#task.isStopped && isCurrent(partition, led))
        await takeOverManifest(partition, this.archiveOf(partition), clock)
    })
    // The look that is nearest to the end of the interval is the next one.
    if (led.tier.isMounted) led.looking.retryAt = beganAt + MOUNT_INTERVAL_MS - settings.taskIntervalMs / 2
  }

  async #look(partition: Partition, led: Led): Promise<void> {
    if (led.tier.isReadOnly) return this.#takeOver(partition, led)
    if (led.tier.record.awaitsReplicas)
      void this.#attempt(led.confirming, partition.log.folder, () => led.tier.confirmReplicas())
    else led.confirming.problem = undefined
    // A round that has failed may have left work that a look cannot see, such as a missing mark.
    const isDue = (await led.round.look()) || led.running.failures > 0
    // The owner of the bucket may delete what it has, so local retention must not rely on it.
    if (this.whyReadOnly()) led.tier.verifiedEnd = undefined
    if (this.whyReadOnly()) {
      const admit = () => admitIfComplete(this.#context, partition, this.archiveOf(partition))
      return void this.#attempt(led.running, partition.log.folder, () => this.#takeOvers.run(admit))
    }
    if (led.running.failures === 0 && led.rewriter.isDue)
      void this.#attempt(led.rewriting, partition.log.folder, () => led.rewriter.run())
    if (!isDue) return
    void this.#attempt(led.running, partition.log.folder, async () => {
      for (let hasMore = true; hasMore && !this.#task.isStopped && isCurrent(partition, led);) {
        const { endOffset } = led.tier.record
        await this.#runRound(partition, led)
        led.running.problem = undefined
        hasMore =
          led.tier.record.endOffset > endOffset && led.round.lag.bytes >= this.#context.settings.pieceBytes
      }
    })
  }

  async #runRound(partition: Partition, led: Led, edit?: EditManifest): Promise<void> {
    await this.#slots.run(async together => {
      if (this.#task.isStopped || !isCurrent(partition, led) || this.whyReadOnly())
        throw new SupersededError()
      await led.round.run(together, edit)
    })
    this.counters.rounds++
  }

  async #attempt(task: Task, subject: string, work: () => Promise<void>): Promise<void> {
    const { clock, logger, settings } = this.#context
    if (this.#task.isStopped || task.isRunning || clock.mono() < task.retryAt) return
    task.isRunning = true
    try {
      await work()
      task.failures = 0
      task.problem = undefined
    } catch (error) {
      const range = { minMs: settings.taskIntervalMs, maxMs: BACK_OFF_MS_MAX }
      task.retryAt = clock.mono() + backoffMs(task.failures++, range)
      if (this.#task.isStopped || isOvertaken(error)) return
      this.counters.failures++
      this.#task.countFailure()
      task.problem = (error as Error).message
      const fields = { event: 'remote-failed', subject, error: task.problem }
      logger.limited(
        'remote-failed',
        fields,
        `tiering of ${subject} failed and will be retried: ${task.problem}`,
        'warn',
      )
    } finally {
      task.isRunning = false
    }
  }
}

function isCurrent({ tier, replica, log }: Partition, led: Led): boolean {
  return tier === led.tier && replica.isServing && replica.term === led.term && log.isUsable
}

/**
 * Returns whether work has failed only because a leader, the controller or the start has changed meanwhile.
 */
function isOvertaken(error: unknown): boolean {
  const harmless = ['NOT_LEADER_OR_FOLLOWER', 'NOT_CONTROLLER', 'OFFSET_OUT_OF_RANGE']
  return error instanceof SupersededError || (error instanceof KafkaError && harmless.includes(error.error))
}
