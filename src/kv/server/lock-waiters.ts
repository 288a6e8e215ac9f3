/**
 * Knows who waits for a turn of a lock or an election. All participants of a name share one list: if each of
 * a thousand participants read the places of all others, the store would do nothing else.
 *
 * A list is as old as the revision in which it was read. That is enough for a participant who then watches
 * the changes since this revision.
 */

import { LongKeyMap } from '../../base/collections/long-key-map.ts'
import { prefixRange } from '../../storage/engine/prefix-range.ts'
import { KvError } from '../errors.ts'
import { type KeyValue, SortOrder, SortTarget } from '../messages.ts'
import type { KvStore } from './kv-store.ts'

/** Memory for the list of one name. That is enough for 40,000 participants. */
const LIST_BYTES_MAX = 16 << 20

/** The place of a participant. Its key may be deleted and put again, but then it is another place. */
export interface LockWaiter {
  readonly key: Buffer
  /** Revision in which the key was created. */
  readonly revision: number
}

/** The places of a name as they were in a revision, oldest first. */
class WaiterList {
  readonly revision: number
  readonly #places: readonly LockWaiter[]
  readonly #indexes: ReadonlyMap<string, number>

  constructor(revision: number, places: readonly LockWaiter[]) {
    this.revision = revision
    this.#places = places
    this.#indexes = new Map(places.map(({ key }, index) => [key.toString('latin1'), index]))
  }

  has({ key, revision }: LockWaiter): boolean {
    const index = this.#indexes.get(key.toString('latin1'))
    return index !== undefined && this.#places[index]!.revision === revision
  }

  /** Returns the newest place that is older than one of this list. */
  before({ key, revision }: LockWaiter): LockWaiter | undefined {
    let index = this.#indexes.get(key.toString('latin1'))! - 1
    while (index >= 0 && this.#places[index]!.revision === revision) index--
    return this.#places[index]
  }
}

interface SharedList {
  /** Number of participants that wait for their turn. */
  waiting: number
  list: Promise<WaiterList> | undefined
}

export class LockWaiters {
  readonly #store: KvStore
  readonly #lists = new LongKeyMap<SharedList>()

  constructor(store: KvStore) {
    this.#store = store
  }

  /** Lets a participant read the list of a name, which is kept until nobody waits for a turn any more. */
  async use<T>(
    name: Buffer,
    wait: (read: (minRevision: number) => Promise<WaiterList>) => Promise<T>,
  ): Promise<T> {
    const id = name.toString('latin1')
    const shared = this.#lists.get(id) ?? { waiting: 0, list: undefined }
    this.#lists.set(id, shared)
    shared.waiting++
    try {
      return await wait(minRevision => this.#read(name, shared, minRevision))
    } finally {
      if (--shared.waiting === 0) this.#lists.delete(id)
    }
  }

  /** Returns a list that has all changes up to a revision. */
  async #read(name: Buffer, shared: SharedList, minRevision: number): Promise<WaiterList> {
    for (;;) {
      const known = shared.list
      const list = await known?.catch(() => undefined)
      if (list && list.revision >= minRevision) return list
      // Another participant may have begun to read a newer list meanwhile.
      if (shared.list !== known) continue
      shared.list = this.#readAll(name)
      return shared.list
    }
  }

  async #readAll(name: Buffer): Promise<WaiterList> {
    const oldestFirst = { sortOrder: SortOrder.ASCEND, sortTarget: SortTarget.CREATE }
    const request = { ...waiterRangeOf(name), ...oldestFirst, keysOnly: true }
    const { kvs, header, more } = await this.#store.page(request, undefined, LIST_BYTES_MAX)
    if (more) throw new KvError('ANSWER_TOO_LARGE')
    const places = (kvs as readonly KeyValue[]).map(({ key, createRevision }) => ({
      key,
      revision: createRevision,
    }))
    return new WaiterList(header!.revision!, places)
  }
}

/** Returns the beginning of the keys of all participants. */
export function waiterPrefixOf(name: Buffer): Buffer {
  return Buffer.concat([name, Buffer.from('/')])
}

/** Returns the range of the keys of all participants. */
export function waiterRangeOf(name: Buffer): { readonly key: Buffer; readonly rangeEnd: Buffer } {
  const { from, to } = prefixRange(waiterPrefixOf(name))
  return { key: from, rangeEnd: to }
}
