/** A key-value store in memory, with short ways to fill it, and counts of the work that its engine does. */
import type { KvLimitValues } from '../../../src/kv/limits.ts'
import { encodeCommand, type NewKvCommand } from '../../../src/kv/machine/command.ts'
import type { WriteSession } from '../../../src/kv/machine/sessions.ts'
import { TxnRequest } from '../../../src/kv/messages.ts'
import type { RegionReplica } from '../../../src/kv/replica/region-replica.ts'
import type { KvStore } from '../../../src/kv/server/kv-store.ts'
import {
  decodeMessage,
  type EncodableMessage,
  encodeMessage,
} from '../../../src/protocol/protobuf/protobuf-message.ts'
import { prefixRange } from '../../../src/storage/engine/prefix-range.ts'
import type { KeyValueEngine } from '../../../src/storage/engine.ts'
import type { ManualClock } from './manual-clock.ts'
import { openMemoryRegion, storeOf } from './memory-region.ts'
import { MemoryRegionLog } from './memory-region-log.ts'

type NewTxn = EncodableMessage<typeof TxnRequest>

export interface MemoryStoreOptions {
  readonly engine?: KeyValueEngine
  readonly log?: MemoryRegionLog
  readonly limits?: Partial<KvLimitValues>
}

/** Returns the key with a number. Such keys have the order of their numbers. */
export const keyOf = (number: number, prefix = 'key/') => Buffer.from(prefix + `${number}`.padStart(7, '0'))

export function allOf(prefix = 'key/'): { readonly key: Buffer; readonly rangeEnd: Buffer } {
  const { from, to } = prefixRange(Buffer.from(prefix))
  return { key: from, rangeEnd: to }
}

export class MemoryStore {
  readonly store: KvStore
  readonly region: RegionReplica
  readonly clock: ManualClock
  readonly log: MemoryRegionLog

  private constructor(store: KvStore, clock: ManualClock, log: MemoryRegionLog) {
    this.store = store
    this.region = store.region
    this.clock = clock
    this.log = log
  }

  static async open(options: MemoryStoreOptions = {}): Promise<MemoryStore> {
    const { log = new MemoryRegionLog(), limits, engine } = options
    const { region, clock } = await openMemoryRegion({
      log,
      logBytesMin: Infinity,
      ...(engine && { engine }),
    })
    log.callLeader = question => region.answer(question)
    return new MemoryStore(storeOf(region, clock, limits), clock, log)
  }

  get engine(): KeyValueEngine {
    return this.region.machine.engine
  }

  /** Puts the keys from 0 to `count`, a hundred in each revision. */
  async fill(count: number, put: { value?: Buffer; lease?: bigint; prefix?: string } = {}): Promise<void> {
    const { prefix, ...fields } = put
    const together = (put.value?.length ?? 0) > 10_000 ? 1 : 100
    const commands: NewKvCommand[] = []
    for (let first = 0; first < count; first += together) {
      const length = Math.min(together, count - first)
      const success = Array.from({ length }, (_, i) => ({
        put: { key: keyOf(first + i, prefix), ...fields },
      }))
      commands.push({ txn: { success } })
    }
    await this.commit(commands)
  }

  /** Writes commands straight to the log, and waits until they are applied. */
  async commit(commands: readonly NewKvCommand[]): Promise<void> {
    await this.log.append(commands.map(one => ({ origin: Buffer.alloc(0), command: encodeCommand(one) })))
    await this.region.whenCurrent()
  }

  transact(txn: NewTxn, session?: WriteSession) {
    return this.store.transact(decodeMessage(TxnRequest, encodeMessage(TxnRequest, txn)), session)
  }

  /** Returns the number of entries that the engine reads for some work, and the bytes that it writes. */
  async costOf(work: () => Promise<unknown>): Promise<{ readonly reads: number; readonly bytes: number }> {
    const before = this.engine.stats()
    await work()
    const { reads, writtenBytes } = this.engine.stats()
    return { reads: reads - before.reads, bytes: writtenBytes - before.writtenBytes }
  }

  /** Returns the size of the largest batch that the engine writes for some work. */
  async largestWriteOf(work: () => Promise<unknown>): Promise<number> {
    const { engine } = this
    const write = engine.write.bind(engine)
    let largest = 0
    engine.write = async operations => {
      const { bytes } = await this.costOf(() => write(operations))
      largest = Math.max(largest, bytes)
    }
    await work()
    engine.write = write
    return largest
  }
}
