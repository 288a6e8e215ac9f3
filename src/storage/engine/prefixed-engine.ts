/**
 * A part of an engine that looks like a whole one: all keys with one prefix. Many small owners can thus share
 * the files, caches and background work of one engine.
 *
 * The owner of the whole engine closes it. `stats` and `erase` cover the whole.
 */
import { isPromise } from '../../base/built-ins.ts'
import type {
  EngineEntry,
  EngineOperation,
  EngineRange,
  EngineScan,
  EngineSnapshot,
  KeyValueEngine,
  ScanOptions,
} from '../engine.ts'
import { visitTaken } from './chunked-scan.ts'
import { prefixRange } from './prefix-range.ts'

export function prefixedEngine(whole: KeyValueEngine, prefix: Buffer): KeyValueEngine {
  const all = prefixRange(prefix)
  const outer = (key: Buffer) => Buffer.concat([prefix, key])
  const inner = ({ key, value }: EngineEntry) => ({ key: key.subarray(prefix.length), value })
  const operationOf = (one: EngineOperation): EngineOperation =>
    one.type === 'deleteRange'
      ? { type: one.type, from: outer(one.from), to: outer(one.to) }
      : { ...one, key: outer(one.key) }
  const readerOf = (source: Pick<EngineSnapshot, 'get' | 'scan'>) => ({
    get: (key: Buffer) => source.get(outer(key)),
    scan({ from, to }: EngineRange, options?: ScanOptions): EngineScan {
      const scan = source.scan({ from: from ? outer(from) : all.from, to: to ? outer(to) : all.to }, options)
      return {
        take(max) {
          const taken = scan.take(max)
          return isPromise(taken) ? taken.then(entries => entries.map(inner)) : taken.map(inner)
        },
        visit(max, visitor) {
          return visitTaken(this.take(max), visitor)
        },
        close: () => scan.close(),
        async *[Symbol.asyncIterator]() {
          for await (const entry of scan) yield inner(entry)
        },
      }
    },
  })
  return {
    ...readerOf(whole),
    write: (batch, options) => whole.write(batch.map(operationOf), options),
    sync: () => whole.sync(),
    erase: () => whole.erase(),
    snapshot() {
      const snapshot = whole.snapshot()
      return { ...readerOf(snapshot), release: () => snapshot.release() }
    },
    stats: () => whole.stats(),
    close: async () => {},
  }
}
