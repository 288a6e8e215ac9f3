/** A compacted partition in a store in memory, with a consumer and all that was ever written to it. */
import { expect } from 'vitest'
import { readFetched } from '../../src/client/fetched-records.ts'
import { Inflater } from '../../src/protocol/inflater.ts'
import { type BatchOptions, buildBatch } from '../../src/protocol/record.ts'
import { stampCrc } from '../../src/protocol/record-batch.ts'
import { DEFAULT_LOG_SETTINGS, type LogSettings } from '../../src/storage/log/log-settings.ts'
import type { PieceIndex } from '../../src/tiering/format/piece.ts'
import { Progress, planRemoteCleaning, RemoteCleaning } from '../../src/tiering/format/remote-cleaner.ts'
import { MemoryArchive } from './memory-archive.ts'
import { markerBatch } from './producer-batches.ts'

export const RETENTION_MS = 100

/** A record is written as `key=value`, and a tombstone as `key=`. */
export interface Entry {
  offset: number
  text: string
}

export class CompactedArchive extends MemoryArchive {
  settings: LogSettings = { ...DEFAULT_LOG_SETTINGS, isCompacted: true, deleteRetentionMs: RETENTION_MS }
  localStart = Infinity
  readonly written: Entry[] = []
  readonly abortedOffsets = new Set<number>()
  readonly #aborted: PieceIndex['aborted'][number][] = []
  readonly #open = new Map<number, number[]>()
  readonly #waiting: { batch: Buffer; offset: number; end: number }[] = []
  #end = 0

  write(texts: readonly string[], producerId?: number, options: BatchOptions = {}): void {
    const entries = texts.map((text, i) => ({ offset: this.#end + i, text }))
    const records = entries.map(({ offset, text }) => {
      const [key, value] = text.split('=').map(part => (part ? Buffer.from(part) : null))
      return { offset, key: key!, value: value!, timestamp: this.clock.wall() }
    })
    this.written.push(...entries)
    if (producerId)
      this.#open.set(producerId, [...(this.#open.get(producerId) ?? []), ...entries.map(one => one.offset)])
    const ofProducer = producerId ? { producerId, isTransactional: true } : {}
    this.#append(buildBatch(records, { ...options, ...ofProducer }), texts.length)
  }

  end(producerId: number, isAbort: boolean): void {
    const offsets = this.#open.get(producerId) ?? []
    this.#open.delete(producerId)
    if (isAbort && offsets.length > 0) {
      this.#aborted.push({ producerId, firstOffset: offsets[0]!, lastOffset: this.#end, lastStableOffset: 0 })
      for (const offset of offsets) this.abortedOffsets.add(offset)
    }
    const marker = markerBatch({ producerId, isAbort, timestamp: this.clock.wall() }, this.#end)
    stampCrc(marker, 0)
    this.#append(marker, 1)
  }

  /** Uploads up to `count` decided batches as one piece. */
  async flush(count = Infinity): Promise<void> {
    const stable = Math.min(...Array.from(this.#open.values(), offsets => offsets[0]!))
    const decided = this.#waiting.filter(({ end }) => end <= stable).length
    const taken = this.#waiting.splice(0, Math.min(count, decided))
    if (taken.length === 0) return
    const [from, to] = [taken[0]!.offset, taken.at(-1)!.end]
    const aborted = this.#aborted.filter(one => one.firstOffset < to && one.lastOffset >= from)
    await this.upload({ batches: taken.map(({ batch }) => batch), aborted })
  }

  async add(...pieces: string[]): Promise<void> {
    for (const texts of pieces) {
      this.write(texts.split(' '))
      await this.flush()
    }
  }

  plan() {
    const log = { settings: this.settings, startOffset: this.localStart }
    return planRemoteCleaning(this.archive, this.manifest!, log, {
      nowMs: this.clock.wall(),
      ageOf: this.#ageOf,
    })
  }

  /** Begins a cleaning if one is due. The result does a step, and returns whether more follow. */
  async begin(stepBytes = Infinity): Promise<(() => Promise<boolean>) | undefined> {
    const { due } = await this.plan()
    if (!due) return undefined
    const { deleteRetentionMs } = this.settings
    const times = { deleteRetentionMs, wallMs: () => this.clock.wall(), ageOf: this.#ageOf }
    const limits = { keyBytesMax: 0, stepBytes, inflater: new Inflater(this.clock), turns: this.turns }
    const cleaning = new RemoteCleaning({ ...due, ...times, ...limits })
    let progress = new Progress()
    return async () => {
      progress = await this.edit(draft => cleaning.step(draft, progress))
      return !progress.isDone
    }
  }

  async clean(): Promise<void> {
    for (const step = await this.begin(); await step?.(); );
  }

  /** Reads as a consumer, with one response for `atOnce` pieces. Expects that it gets to the end. */
  async consume({ isCommitted = true, atOnce = 1 } = {}): Promise<Entry[]> {
    const entries: Entry[] = []
    const pieces = await this.pieces()
    for (let offset = 0; pieces.length > 0; ) {
      const some = pieces.splice(0, atOnce)
      const read = await Promise.all(some.map(piece => this.read(piece)))
      const aborted = new Map(read.flatMap(one => one.aborted).map(one => [one.firstOffset, one]))
      const bytes = Buffer.concat(read.map(one => one.bytes))
      for await (const part of readFetched(bytes, offset, isCommitted ? [...aborted.values()] : [])) {
        for (const { offset, key, value } of part.records)
          entries.push({ offset, text: `${key}=${value ?? ''}` })
        offset = part.nextOffset
      }
      expect(offset).toBe(some.at(-1)!.endOffset)
    }
    return entries
  }

  async texts(): Promise<string> {
    return (await this.consume()).map(({ text }) => text).join(' ')
  }

  readonly #ageOf = (ms: number) => this.clock.wall() - ms

  #append(batch: Buffer, count: number): void {
    this.#waiting.push({ batch, offset: this.#end, end: this.#end + count })
    this.#end += count
  }
}
