/**
 * Runs our engines through `loggerhead/store`, as other programs do. Their caches, write buffers and files
 * have the same sizes as LevelDB's, which are also the defaults.
 */
import type { EngineName } from '../../../src/store/open.ts'
import type { StoreOperation } from '../../../src/store/store.ts'
import { bytes, openStore } from '../../../src/store.ts'
import { SCAN_ENTRIES, type Store, type StoreOptions } from './store.ts'

export const openOurLsm = (options: StoreOptions) => open('lsm', options)
export const openOurBtree = (options: StoreOptions) => open('btree', options)

async function open(engine: EngineName, { folder, cacheBytes }: StoreOptions): Promise<Store> {
  const store = await openStore(folder, {
    engine,
    cacheBytes,
    keys: bytes,
    values: bytes,
  })
  return {
    write(keys, values, durable) {
      const batch: StoreOperation<Buffer, Buffer>[] = keys.map((key, i) => {
        return { type: 'put', key, value: values[i]! }
      })
      return store.write(batch, { durable })
    },
    read: key => store.get(key),
    async scan(reverse, limit) {
      const entries = store.entries({ reverse, limit })
      let seen = 0
      for (;;) {
        const pending = entries.take(SCAN_ENTRIES)
        const taken = pending instanceof Promise ? await pending : pending
        if (taken.length === 0) return seen
        for (const [key, value] of taken) if (key.length + value.length > 0) seen++
      }
    },
    close: () => store.close(),
  }
}
