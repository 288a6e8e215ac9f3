/**
 * The interface to a store of named objects, such as a bucket of S3. `object-store.contract` has the tests
 * that every implementation passes.
 *
 * Names are relative to the store's URL, and their parts are separated by `/`. An object appears whole or not
 * at all, and is durable when `put` resolves. A call that rejects may still take effect, even much later.
 */

export interface ObjectStore {
  /** The URL of the store, for messages. It has no credentials. */
  readonly url: string
  /** Resolves when the store's code is loaded. Loading blocks the event loop, so a start waits for it. */
  readonly loaded?: Promise<void> | undefined
  /** Stores the parts as one object. The caller may reuse their memory once the promise has settled. */
  put(name: string, parts: readonly Buffer[]): Promise<void>
  /** Returns an object, or a range of it. The result is shorter than the range if the object ends earlier. */
  get(name: string, range?: ByteRange): Promise<Buffer>
  /**
   * Returns the first `limit` objects whose names begin with `prefix` and follow `after`, sorted by name.
   * Some stores sort folder by folder, so that `a/x` precedes `a-1/x`.
   */
  list(prefix: string, limit: number, after?: string): Promise<ListedObject[]>
  /** Removes an object, if it exists. */
  delete(name: string): Promise<void>
  /** Ends the calls in progress, which then reject. */
  close(): void
}

export interface ByteRange {
  readonly position: number
  readonly length: number
  /**
   * Memory of at least `length` bytes, in which the result may be. New memory for each call would cause a
   * full garbage collection every few MB. If the call rejects, the memory must not be reused.
   */
  readonly into?: Buffer
}

export interface ListedObject {
  readonly name: string
  readonly bytes: number
}

/**
 * The error of every call. `missing` means that the store works, and lacks the object. `refused` needs an
 * operator: the credentials, the rights or the bucket are wrong. `unavailable` may pass by itself.
 */
export class ObjectStoreError extends Error {
  override name = 'ObjectStoreError'
  readonly kind: 'missing' | 'refused' | 'unavailable'

  constructor(kind: ObjectStoreError['kind'], message: string, options?: ErrorOptions) {
    super(message, options)
    this.kind = kind
  }
}

export function isObjectMissing(error: unknown): boolean {
  return error instanceof ObjectStoreError && error.kind === 'missing'
}

/** The largest page that S3 returns. */
export const PAGE_OBJECTS = 1_000

/** Yields all objects whose names begin with `prefix`, one page at a time. */
export async function* listPages(store: ObjectStore, prefix: string): AsyncGenerator<ListedObject[]> {
  for (let after: string | undefined; ;) {
    const page = await store.list(prefix, PAGE_OBJECTS, after)
    if (page.length > 0) yield page
    if (page.length < PAGE_OBJECTS) return
    after = page.at(-1)!.name
  }
}
