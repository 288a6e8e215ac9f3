/** Measures the size and the load of a region, for the policy and for operators. */
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import type { EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { historyRange, type KvSpan, keyOfHistory, keyOfLatest, latestRange } from '../mvcc/keys.ts'
import { mergeByKey } from '../mvcc/merge-by-key.ts'
import { ALL_KEYS, spanFrom } from '../mvcc/spans.ts'
import { chunksOf, type EngineReader } from '../mvcc/view.ts'
import type { RegionObserver, RegionReplica, RevisionChanges } from '../replica/region-replica.ts'
import type { RegionReport } from './messages.ts'

const SAMPLES = 64
/** The entries are counted again when a region may have grown by this share. */
const RECOUNT_SHARE = 1 / 8

interface Size {
  readonly bytes: number
  readonly middleKey: Buffer | undefined
}

export class RegionMeter implements RegionObserver {
  readonly #region: RegionReplica
  readonly #clock: Clock
  readonly #random: Random
  /** The last count, and what could make it wrong besides new changes. */
  #counted: { readonly size: Size; readonly shape: string } | undefined
  #addedBytes = 0
  /** The requests since `#since`, and a uniform sample of their keys (Vitter's algorithm R). */
  #requests = 0
  #samples: Buffer[] = []
  #since: number

  constructor(region: RegionReplica, clock: Clock, random: Random) {
    this.#region = region
    this.#clock = clock
    this.#random = random
    this.#since = clock.mono()
  }

  /** Whether a report would differ from the last one. */
  get hasNews(): boolean {
    return this.#requests > 0 || this.#counted?.shape !== this.#shape
  }

  onChanges({ events }: RevisionChanges): void {
    for (const { kv } of events) this.#addedBytes += kv.key.length + kv.value.length
    if (events[0]) this.recordRequest(events[0].kv.key)
  }

  recordRequest(key: Buffer): void {
    const at = this.#requests++ < SAMPLES ? SAMPLES : this.#random.below(this.#requests)
    if (at < SAMPLES) this.#samples.splice(at, 1)
    if (this.#samples.length < SAMPLES) this.#samples.push(Buffer.from(key))
  }

  /** Returns the load since the last call. */
  takeLoad(): EncodableMessage<typeof RegionReport> {
    const now = this.#clock.mono()
    const load = {
      rate: Math.ceil((1_000 * this.#requests) / Math.max(1, now - this.#since)),
      samples: this.#samples,
    }
    this.#requests = 0
    this.#samples = []
    this.#since = now
    return load
  }

  /** Returns the size. It scans the region only after it has grown, so scans cost a share of the writes. */
  async measure(): Promise<Size> {
    const shape = this.#shape
    if (this.#counted?.shape !== shape || this.#addedBytes > this.#counted.size.bytes * RECOUNT_SHARE) {
      const { machine, cleaner } = this.#region
      await cleaner.run()
      this.#addedBytes = 0
      const size = await machine.atOnce((engine, { shard }) =>
        this.#count(engine, shard?.owned ? spanFrom(shard.owned) : ALL_KEYS),
      )
      this.#counted = { size, shape }
    }
    return { ...this.#counted.size, bytes: this.#counted.size.bytes + this.#addedBytes }
  }

  get #shape(): string {
    const { compactedRevision, shard, restores } = this.#region.machine
    return `${compactedRevision} ${shard?.layout} ${restores}`
  }

  async #count(engine: EngineReader, span: KvSpan): Promise<Size> {
    async function* sizesIn(range: { from: Buffer; to: Buffer }, keyOf: (engineKey: Buffer) => Buffer) {
      for await (const entries of chunksOf(engine, range))
        yield entries.map(({ key, value }) => ({ key: keyOf(key), bytes: key.length + value.length }))
    }
    // A key is marked after each 64th of the bytes so far, so there are few marks at any size.
    const marks: { key: Buffer; before: number }[] = []
    let bytes = 0
    for await (const sizes of mergeByKey(
      sizesIn(latestRange(span), keyOfLatest),
      sizesIn(historyRange(span), keyOfHistory),
    )) {
      for (const { key, bytes: more } of sizes) {
        const last = marks.at(-1)
        if (!last || (bytes - last.before > bytes / SAMPLES && !last.key.equals(key)))
          marks.push({ key: Buffer.from(key), before: bytes })
        bytes += more
      }
      await this.#region.pause()
    }
    const distance = ({ before }: { before: number }) => Math.abs(before - bytes / 2)
    return { bytes, middleKey: marks.slice(1).sort((a, b) => distance(a) - distance(b))[0]?.key }
  }
}
