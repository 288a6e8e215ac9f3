/**
 * Hands out ids for idempotent producers. The metadata log reserves them in blocks, so that most producers
 * need no write, and no id is ever used twice.
 */
import type { Clock } from '../../base/clock.ts'
import { jumpFrom } from '../../base/counter-jump.ts'
import { type Controller, PRODUCER_ID_BLOCK, PRODUCER_IDS_PER_SECOND } from '../controller/controller.ts'
import type { MetadataLog } from '../metadata/metadata-log.ts'
import type { Partition } from './partition.ts'

/**
 * Producer ids from here on are ignored when new ids are chosen. No broker has assigned them, but clients can
 * write batches with any id. The broker must not run out of ids because of them.
 */
const INVENTED_PRODUCER_IDS = 2 ** 52

/**
 * Returns an id above those of a lost cluster. Its producers may still run, also those that are in no
 * uploaded record. `largestSeen` is the largest id that is in one.
 */
export function producerIdAfterLoss(largestSeen: number, wallMs: number): number {
  return jumpFrom(largestSeen < INVENTED_PRODUCER_IDS ? largestSeen : 0, wallMs, PRODUCER_IDS_PER_SECOND)
}

export class ProducerIds {
  readonly #partitions: Iterable<Partition>
  readonly #controller: Controller
  readonly #log: () => MetadataLog
  readonly #clock: Clock
  #next = 0
  #end = 0
  #reserving: Promise<void> | undefined

  constructor(partitions: Iterable<Partition>, controller: Controller, log: () => MetadataLog, clock: Clock) {
    this.#partitions = partitions
    this.#controller = controller
    this.#log = log
    this.#clock = clock
  }

  async take(): Promise<number> {
    if (!this.#reserving && !this.#controller.isLastBlock(this.#end)) this.#next = this.#end
    while (this.#next >= this.#end) {
      this.#reserving ??= this.#reserveBlock().finally(() => {
        this.#reserving = undefined
      })
      await this.#reserving
    }
    return this.#next++
  }

  /** Makes the jump of the metadata log, if it has lost records; see `replica/jump`. */
  async skipLost(): Promise<void> {
    const log = this.#log()
    if (!log.replica.jump) return
    await log.change(() => ({
      changes: this.#controller.skipProducerIds(this.#clock.wall()),
      result: undefined,
    }))
    log.replica.endJump()
  }

  async #reserveBlock(): Promise<void> {
    await this.skipLost()
    const highestUsed = this.#end === 0 ? this.#highestUsed() : -1
    this.#next = await this.#log().change(() => {
      const { first, changes } = this.#controller.allocateProducerIds(highestUsed)
      return { changes, result: first }
    })
    this.#end = this.#next + PRODUCER_ID_BLOCK
  }

  /**
   * Returns the highest producer id in the logs. The metadata normally knows a higher one. If it was restored
   * from an old copy, a new producer must not get the id of an existing one, because its first batches would
   * count as duplicates.
   */
  #highestUsed(): number {
    let highest = -1
    for (const { log } of this.#partitions)
      highest = Math.max(highest, log.producers.highestIdBelow(INVENTED_PRODUCER_IDS))
    return highest
  }
}
