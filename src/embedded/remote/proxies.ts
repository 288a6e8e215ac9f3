/**
 * Builds the proxies for a broker in another thread or process, and for its faults, leases and
 * watches. They have the members in the list of `protocol.ts`, and some more that need no server.
 */
import { rejectArgument } from '../../base/arguments.ts'
import type { Clock } from '../../base/clock.ts'
import type { Fault } from '../../broker/faults/fault.ts'
import { encodeRecord, type NewRecord } from '../../protocol/new-record.ts'
import type { EmbeddedBroker } from '../embedded-broker.ts'
import type { KvKeys } from '../kv/entry.ts'
import type { KeyValues } from '../kv/key-values.ts'
import type { KvLease } from '../kv/lease.ts'
import type { KvWatchOptions } from '../kv/watch.ts'
import { waitsOf } from '../waits.ts'
import type { CallClient } from './call-client.ts'
import {
  type ControlOutcome,
  REMOTE_MEMBERS,
  type RemoteMember,
  type RemoteObjectType,
  type RemoteReference,
} from './protocol.ts'
import { decodeError, decodeValue } from './values.ts'

type Changes = ReturnType<KeyValues['watch']>

const DONE = { done: true, value: undefined } as const

export class Proxies {
  readonly #client: CallClient
  readonly #clock: Clock
  readonly #unused: FinalizationRegistry<number>

  constructor(client: CallClient, clock: Clock) {
    this.#client = client
    this.#clock = clock
    this.#unused = new FinalizationRegistry(handle => client.release(handle))
  }

  /** Returns the value or the proxy in an outcome, or throws its error. */
  resultOf(outcome: ControlOutcome): unknown {
    if ('error' in outcome) throw decodeError(outcome.error)
    return 'object' in outcome ? this.#proxyOf(outcome.object) : decodeValue(outcome.value)
  }

  #proxyOf(reference: RemoteReference): object {
    const { type, handle, constants } = reference
    const proxy = decodeValue(constants) as object
    // Only the constants are enumerable. So a test runner that prints the proxy makes no calls.
    for (const [name, member] of Object.entries(REMOTE_MEMBERS[type]))
      if (member[0] !== 'constant')
        Object.defineProperty(proxy, name, this.#describe(reference, name, member))
    // A lease is renewed even if the program has forgotten it.
    if (type !== 'lease') this.#unused.register(reference, handle)
    return Object.assign(proxy, this.#localMembersOf(type, proxy))
  }

  /** Each function holds the reference. So the server keeps the object as long as one of them is in use. */
  #describe(reference: RemoteReference, name: string, [access, returns]: RemoteMember): PropertyDescriptor {
    const blocking = (...args: unknown[]) =>
      this.resultOf(this.#client.callBlocking(reference.handle, name, args))
    const waiting = async (...args: unknown[]) =>
      this.resultOf(await this.#client.call(reference.handle, name, args))
    if (access !== 'property')
      return { value: access === 'sync' ? blocking : waiting, writable: true, configurable: true }
    let child: unknown
    return { get: returns ? () => (child ??= blocking()) : blocking }
  }

  #localMembersOf(type: RemoteObjectType, proxy: object): object {
    switch (type) {
      case 'broker':
      case 'cluster': {
        const broker = proxy as EmbeddedBroker
        const { produce: produceThere } = broker
        const produce = async (topic: string, records: NewRecord | NewRecord[]) =>
          Array.isArray(records)
            ? produceThere(topic, records.map(encodeRecord))
            : produceThere(topic, encodeRecord(records))
        return { ...waitsOf(broker, this.#clock), produce, [Symbol.asyncDispose]: () => broker.close() }
      }
      case 'fault': {
        const { remove: removeThere } = proxy as Fault
        const remove = () => void (this.#client.isOpen && removeThere())
        return { remove, [Symbol.dispose]: remove }
      }
      case 'lease':
        return { [Symbol.asyncDispose]: (proxy as KvLease).revoke }
      case 'kv': {
        const { watch } = proxy as KeyValues
        return { watch: (keys: KvKeys, options: KvWatchOptions = {}) => this.#watch(watch, keys, options) }
      }
      default:
        return {}
    }
  }

  /**
   * Returns a watch that ends with its signal, which cannot be sent, and when the program closes the broker.
   */
  #watch(watchThere: KeyValues['watch'], keys: KvKeys, { signal, ...options }: KvWatchOptions): Changes {
    if (signal && typeof signal.addEventListener !== 'function')
      rejectArgument('signal', signal, 'an AbortSignal')
    const remote = watchThere(keys, options)
    const end = async () => {
      signal?.removeEventListener('abort', end)
      await remote.return!().catch(() => {}) // without its broker, the watch has ended too
      return DONE
    }
    signal?.addEventListener('abort', end)
    if (signal?.aborted) void end()
    const changes: Changes = {
      next: () => remote.next().catch(error => (this.#client.isClosed ? DONE : Promise.reject(error))),
      return: end,
      [Symbol.asyncIterator]: () => changes,
    }
    return changes
  }
}
