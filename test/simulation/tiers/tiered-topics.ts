/**
 * Tiered topics beside the other workloads of a cluster. They have the clients and the watchers of `TierRun`,
 * but no days pass, because the records of the other workloads would expire.
 */
import type { Broker } from '../../../src/broker/broker.ts'
import type { Scene, Workload } from '../workload.ts'
import { BucketWatch } from './bucket-watch.ts'
import { Witness } from './witness.ts'
import { TierWorkload } from './workload.ts'

export const TIER_SETTINGS = {
  'remote.log.storage.system.enable': 'true',
  'loggerhead.remote.url': 's3://bucket',
  'loggerhead.remote.upload.interval.ms': 400,
  'loggerhead.remote.piece.bytes': 2_048,
  'remote.log.manager.task.interval.ms': 200,
}
/** Other workloads have topics with the remaining names. */
const NAMES = ['trimmed', 'switched', 'recreated']
/** Time for which a broker keeps a chunk in memory. */
const CACHED_MS = 30_000
const SETTLE_MS = 30_000

export class TieredTopics implements Workload {
  readonly moved = { trimmed: 1, switched: 1 }
  readonly #fixture: Scene
  readonly #witness: Witness
  readonly #bucket: BucketWatch
  readonly #clients: TierWorkload

  constructor(fixture: Scene) {
    this.#fixture = fixture
    this.#witness = new Witness(fixture.clock, fixture.fail, NAMES)
    this.#bucket = new BucketWatch(fixture.simulation.bucket, this.#witness, fixture.fail)
    this.#clients = new TierWorkload(fixture, this.#witness, fixture.fail)
  }

  get counts() {
    const { versions, deletedObjects } = this.#bucket.counts
    const { trims, switches, deletedTopics } = this.#clients.counts
    const { recordsFromBucket } = this.#clients.consumers.counts
    return { versions, recordsFromBucket, deletedObjects, trims, switches, deletedTopics }
  }

  start(): Promise<void> {
    return this.#clients.createTopics()
  }

  run(): Promise<unknown> {
    return this.#clients.run()
  }

  attach(broker: Broker): void {
    this.#witness.attach(broker)
  }

  watch(): void {
    this.#witness.look()
  }

  stop(): void {
    this.#clients.stop()
  }

  async check(): Promise<void> {
    await this.#fixture.until(SETTLE_MS, () => this.#witness.findOpenTransaction())
    await this.#clients.createTopics()
    await this.#clients.readAll()
    for (const error of this.#clients.errors) this.#fixture.fail(error)
  }

  /** Lets the cached chunks expire, because they count as responses that a broker still holds. */
  async finish(): Promise<void> {
    this.#fixture.simulation.schedule.skip(CACHED_MS)
  }
}
