/** Counts the requests to an object store, for metrics. */
import type { ByteRange, ListedObject, ObjectStore } from './object-store.ts'

export type ObjectStoreMethod = 'put' | 'get' | 'list' | 'delete'

/** Totals for each method. The bytes are those of the objects, in requests that have succeeded. */
export type ObjectStoreTraffic = Readonly<
  Record<ObjectStoreMethod, { requests: number; errors: number; bytes: number }>
>

const none = () => ({ requests: 0, errors: 0, bytes: 0 })

export class MeteredObjectStore implements ObjectStore {
  readonly url: string
  readonly loaded: ObjectStore['loaded']
  readonly traffic: ObjectStoreTraffic = { put: none(), get: none(), list: none(), delete: none() }
  readonly #store: ObjectStore

  constructor(store: ObjectStore) {
    this.url = store.url
    this.loaded = store.loaded
    this.#store = store
  }

  async put(name: string, parts: readonly Buffer[]): Promise<void> {
    await this.#count('put', this.#store.put(name, parts))
    for (const { length } of parts) this.traffic.put.bytes += length
  }

  async get(name: string, range?: ByteRange): Promise<Buffer> {
    const bytes = await this.#count('get', this.#store.get(name, range))
    this.traffic.get.bytes += bytes.length
    return bytes
  }

  list(prefix: string, limit: number, after?: string): Promise<ListedObject[]> {
    return this.#count('list', this.#store.list(prefix, limit, after))
  }

  delete(name: string): Promise<void> {
    return this.#count('delete', this.#store.delete(name))
  }

  close(): void {
    this.#store.close()
  }

  #count<T>(method: ObjectStoreMethod, request: Promise<T>): Promise<T> {
    this.traffic[method].requests++
    request.catch(() => this.traffic[method].errors++)
    return request
  }
}
