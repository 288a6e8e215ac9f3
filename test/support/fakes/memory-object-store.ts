/**
 * An object store in memory, with the faults of a real one.
 *
 * Each broker gets a handle of its own from `open`. All handles share the objects, the counters and the
 * faults. A response arrives through the clock of its handle, so it never reaches a process that has crashed.
 * The call itself takes effect on the clock of the store, as it would if the request were on its way already.
 */
import type { Clock, Timer } from '../../../src/base/clock.ts'
import { type ByteRange, type ObjectStore, ObjectStoreError } from '../../../src/base/objects/object-store.ts'

export interface StoreCall {
  readonly method: 'put' | 'get' | 'list' | 'delete'
  /** The name of the object, or the prefix of a listing. */
  readonly name: string
  /** The name that was given to `open`. */
  readonly caller: string
}

/**
 * - `down` and `refuses` reject the call, as `unavailable` and as `refused`.
 * - `hangs` leaves it pending until its handle is closed.
 * - `loses-response` rejects it after it has taken effect.
 * - `delays` rejects it, and lets it take effect `delayMs` later.
 */
export type StoreFault = 'down' | 'refuses' | 'hangs' | 'loses-response' | 'delays'

type Send = <T>(method: StoreCall['method'], name: string, apply: () => T) => Promise<T>

export class MemoryObjectStore implements ObjectStore {
  readonly url = 's3://memory'
  readonly objects = new Map<string, Buffer>()
  /** Number of calls so far, including those that failed. */
  readonly requests = { put: 0, get: 0, list: 0, delete: 0 }
  /** The names of objects that a PUT has replaced with other bytes. A test expects none. */
  readonly overwritten: string[] = []
  /** The fault of all calls, or a function that chooses one for each call. It may also just watch them. */
  fault: StoreFault | ((call: StoreCall) => StoreFault | undefined) | undefined
  /** The duration of a call. With 0, the store sets no timer, so a test need not advance its clock. */
  latencyMs: number | ((call: StoreCall) => number) = 0
  delayMs = 3_600_000
  /** Called after a PUT or a DELETE has taken effect. */
  afterChange: ((call: StoreCall) => void) | undefined
  readonly #clock: Clock
  readonly #own: ObjectStore

  constructor(clock: Clock) {
    this.#clock = clock
    this.#own = this.open({ isReusable: true })
  }

  put(name: string, parts: readonly Buffer[]) {
    return this.#own.put(name, parts)
  }

  get(name: string, range?: ByteRange) {
    return this.#own.get(name, range)
  }

  list(prefix: string, limit: number, after?: string) {
    return this.#own.list(prefix, limit, after)
  }

  delete(name: string) {
    return this.#own.delete(name)
  }

  /** Ends the calls that were made on this object. Unlike a handle, it can be used again. */
  close(): void {
    this.#own.close()
  }

  /** Returns a handle for the objects below `prefix`, which is empty or has the form `a/b`. */
  open({ clock = this.#clock, prefix = '', caller = '', isReusable = false } = {}): ObjectStore {
    const root = prefix && `${prefix}/`
    const pending = new Set<() => void>()
    let isClosed = false
    const send: Send = (method, name, apply) =>
      isClosed
        ? Promise.reject(new ObjectStoreError('unavailable', `${this.url} was closed`))
        : this.#send({ method, name, caller }, apply, clock, pending)
    return {
      url: prefix ? `${this.url}/${prefix}` : this.url,
      put: (name, parts) => {
        const bytes = Buffer.concat(parts)
        return send('put', root + name, () => this.#store(root + name, bytes))
      },
      get: (name, range) => send('get', root + name, () => this.#read(root + name, range)),
      list: (start, limit, after = '') =>
        send('list', root + start, () =>
          [...this.objects.keys()]
            .filter(name => name.startsWith(root + start) && name > root + after)
            .sort()
            .slice(0, limit)
            .map(name => ({ name: name.slice(root.length), bytes: this.objects.get(name)!.length })),
        ),
      delete: name => send('delete', root + name, () => void this.objects.delete(root + name)),
      close: () => {
        isClosed = !isReusable
        for (const abort of pending) abort()
      },
    }
  }

  #send<T>(call: StoreCall, apply: () => T, clock: Clock, pending: Set<() => void>): Promise<T> {
    this.requests[call.method]++
    const fault = typeof this.fault === 'function' ? this.fault(call) : this.fault
    const latencyMs = typeof this.latencyMs === 'function' ? this.latencyMs(call) : this.latencyMs
    const isChange = call.method === 'put' || call.method === 'delete'
    const failure = (why: string) =>
      new ObjectStoreError(fault === 'refuses' ? 'refused' : 'unavailable', `${this.url} ${why}`)
    const run = async () => {
      const result = apply()
      if (isChange) this.afterChange?.(call)
      return result
    }
    const serve = async () => {
      if (fault === undefined) return run()
      if (fault === 'loses-response' && isChange) await run()
      if (fault === 'delays' && isChange) this.#clock.after(this.delayMs, run, 'late request')
      throw failure(fault === 'refuses' ? 'refuses the credentials' : 'does not respond')
    }

    const { promise, resolve, reject } = Promise.withResolvers<T>()
    let timer: Timer | undefined
    const abort = () => {
      timer?.cancel()
      pending.delete(abort)
      reject(failure('was closed'))
    }
    const respond = (outcome: Promise<T>) => {
      pending.delete(abort)
      outcome.then(resolve, reject)
    }
    const arrive = () => {
      const outcome = serve()
      outcome.catch(() => {}) // the caller may be gone
      if (pending.has(abort)) timer = clock.after(latencyMs / 2, () => respond(outcome), 'store response')
    }
    pending.add(abort)
    if (fault === 'hangs') return promise
    if (latencyMs === 0 && clock === this.#clock) respond(serve())
    else this.#clock.after(latencyMs / 2, arrive, 'store request')
    return promise
  }

  #store(name: string, bytes: Buffer): void {
    if (this.objects.get(name)?.equals(bytes) === false) this.overwritten.push(name)
    this.objects.set(name, bytes)
  }

  #read(name: string, range: ByteRange | undefined): Buffer {
    const bytes = this.objects.get(name)
    if (!bytes) throw new ObjectStoreError('missing', `${this.url}/${name} does not exist`)
    const part = range ? bytes.subarray(range.position, range.position + range.length) : bytes
    return range?.into?.subarray(0, part.copy(range.into)) ?? Buffer.from(part)
  }
}
