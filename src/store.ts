/** The entry point `loggerhead/store`: an embedded key-value store. */
import { rejectArgument, requireOptions } from './base/arguments.ts'
import { NodeClock } from './base/node/node-clock.ts'
import { NodeDisk } from './base/node/node-disk.ts'
import { type Encoding, requireEncoding } from './store/encodings.ts'
import { openStoreIn, openStoreInMemory, optionNames, type StoreOptions } from './store/open.ts'
import type { Store } from './store/store.ts'

export type { EngineStats } from './storage/engine.ts'
export { bytes, type Encoding, json, number, type PrefixOf, text, tuple } from './store/encodings.ts'
export type { EngineName, StoreOptions } from './store/open.ts'
export type { Store, StoreOperation, StoreSnapshot, WriteOptions } from './store/store.ts'
export { StoreError, type StoreErrorCode } from './store/store-error.ts'
export type { Range, ReadOptions, Results } from './store/store-view.ts'

/** The `keys` option of `openStore`. The default is the recorded encoding, or `text`. */
export interface KeysOption<K> {
  /** The key encoding, which also determines the sort order. */
  keys: Encoding<K>
}

/** The `values` option of `openStore`. The default is the recorded encoding, or `text`. */
export interface ValuesOption<V> {
  values: Encoding<V>
}

/**
 * Opens the store in a directory, creating it if necessary. Without a directory, the data is kept in memory
 * until the process exits. Rejects with a `StoreError` if the directory cannot be used.
 *
 * A store remembers the encodings with which it was created, and refuses others.
 *
 * @example
 * ```ts
 * import { number, openStore } from 'loggerhead/store'
 *
 * await using prices = await openStore('data/prices', { values: number })
 * await prices.put('apple', 1.2)
 * await prices.get('apple') // 1.2
 * ```
 */
export function openStore<K, V>(
  folder: string | undefined,
  options: StoreOptions & KeysOption<K> & ValuesOption<V>,
): Promise<Store<K, V>>
export function openStore<V>(
  folder: string | undefined,
  options: StoreOptions & ValuesOption<V>,
): Promise<Store<string, V>>
export function openStore<K>(
  folder: string | undefined,
  options: StoreOptions & KeysOption<K>,
): Promise<Store<K, string>>
export function openStore(folder?: string, options?: StoreOptions): Promise<Store<string, string>>
export async function openStore(
  folder?: string,
  options: StoreOptions & Partial<KeysOption<unknown> & ValuesOption<unknown>> = {},
): Promise<Store<unknown, unknown>> {
  requireOptions(options, [...optionNames, 'keys', 'values'], 'openStore')
  const { keys, values, ...rest } = options
  for (const [name, encoding] of Object.entries({ keys, values }))
    if (encoding !== undefined) requireEncoding(name, encoding)
  if (folder === undefined) return openStoreInMemory({ keys, values }, rest)
  if (typeof folder !== 'string' || folder === '') rejectArgument('the directory', folder, 'a path')
  return openStoreIn({ disk: new NodeDisk(), clock: new NodeClock(), folder }, { keys, values }, rest)
}
