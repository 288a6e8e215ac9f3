/**
 * Reads and writes a few keys without end, and records what it has seen. After an error, it continues with
 * another node.
 *
 * A client with a session sends a write again until there is an answer. The store must carry it out once.
 */

import type { CallHeaders } from '../../../src/base/node/rpc-client.ts'
import { type EtcdCallOptions, type EtcdClient, procedures } from '../../../src/cli/kv/etcd-client.ts'
import { CompareResult, CompareTarget } from '../../../src/kv/messages.ts'
import type { Values } from '../../support/checkers/linearizability.ts'
import { StoreConnection } from '../../support/clients/store-connection.ts'
import { type Draw, drawFrom } from '../../support/harness/draw.ts'
import { sleep } from '../../support/harness/process.ts'
import type { AckTimes } from '../ack-times.ts'
import type { StoreHistory, StoreOperation } from './store-history.ts'

const keyNames = ['a', 'b', 'c']
/** Number of operations in a group of keys. */
const groupSize = 400
const pauseMs = 30
const sessionSeconds = 3_600
const linearizableLevels = ['index', 'lease', 'log']

/** The name under which acknowledged writes are counted. */
export const storeName = 'the key-value store'

/** Returns the group of keys that the clients use now, or a later one. */
export function currentGroup({ operations }: StoreHistory, ahead = 0): { group: string; keys: string[] } {
  const group = `${Math.floor(operations.length / groupSize) + ahead}`
  return { group, keys: keyNames.map(name => `${group}/${name}`) }
}

export interface SteadyClientOptions {
  readonly name: string
  readonly endpoints: readonly string[]
  readonly seed: number
  readonly hasSession: boolean
  /** Beginning of the names of all keys. */
  readonly prefix: string
  readonly history: StoreHistory
  readonly times: AckTimes
}

/** Values of keys at a revision, according to an answer. */
interface Answer {
  readonly revision: number
  readonly seen: Values
  readonly written: Values
}

/** A write, and what is known of it if nobody answers. */
interface Write {
  readonly unanswered: Pick<Answer, 'seen' | 'written'>
  send(client: EtcdClient, options: EtcdCallOptions): Promise<Answer>
}

interface Found {
  readonly key: Buffer
  readonly value: Buffer
}

export class SteadyClient {
  readonly #options: SteadyClientOptions
  readonly #connection: StoreConnection
  readonly #draw: Draw
  #session: bigint | undefined
  #sequence = 0
  #values = 0
  /** The last value that the client has seen of each key. */
  readonly #last = new Map<string, string | null>()
  #lastRevision = 1
  #isStopping = false
  #running: Promise<void> | undefined

  constructor(options: SteadyClientOptions) {
    this.#options = options
    this.#connection = new StoreConnection(options.endpoints, options.seed)
    this.#draw = drawFrom(options.seed)
  }

  start(): void {
    this.#running = this.#run()
  }

  /** Resolves when the last operation has ended. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
    this.#connection.renew()
  }

  async #run(): Promise<void> {
    const { history, hasSession, name } = this.#options
    while (!this.#isStopping) {
      try {
        if (hasSession) this.#session ??= await this.#beginSession()
        if (!hasSession || this.#session !== undefined) await this.#operate()
      } catch (error) {
        history.refusals.push(`${name}: ${error}`)
        await sleep(1_000)
      }
      await sleep(this.#draw(2 * pauseMs))
    }
  }

  async #beginSession(): Promise<bigint | undefined> {
    const ttl = sessionSeconds
    return (await this.#connection.attempt(client => client.call(procedures.grantLease, { ttl })))?.id
  }

  async #operate(): Promise<void> {
    const { group, keys } = currentGroup(this.#options.history)
    const key = keys[this.#draw(keys.length)]!
    const kinds = [
      () => this.#write(group, this.#put(key)),
      () => this.#write(group, this.#session === undefined ? this.#put(key) : this.#delete(key)),
      () => this.#write(group, this.#compareAndSet(key)),
      () => this.#write(group, this.#compareAndSet(key)),
      () => this.#write(group, this.#change(keys)),
      () => this.#read(group, [key]),
      () => this.#read(group, keys),
      () => this.#readOld(keys),
    ]
    await kinds[this.#draw(kinds.length)]!()
  }

  // --- Writes

  /** Carries out a write. With a session, sends it until there is an answer. */
  async #write(group: string, { unanswered, send }: Write): Promise<void> {
    const calledAt = performance.now()
    const headers = this.#nextHeaders()
    let answer: Answer | undefined
    do answer = await this.#connection.attempt(client => send(client, { headers }))
    while (!answer && this.#session !== undefined)
    const answeredAt = answer ? performance.now() : Infinity
    if (answer) this.#options.times.add(storeName, answeredAt, 1)
    this.#note(group, { calledAt, answeredAt, revision: answer?.revision, ...(answer ?? unanswered) })
  }

  #nextHeaders(): CallHeaders {
    if (this.#session === undefined) return {}
    return { 'client-id': this.#session.toString(16), sequence: `${++this.#sequence}` }
  }

  #put(key: string): Write {
    const value = this.#nextValue()
    const written = { [key]: value }
    return {
      unanswered: { seen: {}, written },
      send: async (client, options) => {
        const request = { key: this.#bytes(key), value: Buffer.from(value), prevKv: true }
        const { header, prevKv } = await client.call(procedures.put, request, options)
        return { revision: header!.revision, seen: this.#valuesOf([key], prevKv ? [prevKv] : []), written }
      },
    }
  }

  #delete(key: string): Write {
    const written = { [key]: null }
    return {
      unanswered: { seen: {}, written },
      send: async (client, options) => {
        const request = { key: this.#bytes(key), prevKv: true }
        const { header, prevKvs } = await client.call(procedures.deleteRange, request, options)
        return { revision: header!.revision, seen: this.#valuesOf([key], prevKvs), written }
      },
    }
  }

  /** Replaces a value, if it is still the one that the client has seen last. */
  #compareAndSet(key: string): Write {
    const expected = this.#last.get(key) ?? null
    const value = this.#nextValue()
    const [seen, written] = [{ [key]: expected }, { [key]: value }]
    const name = { key: this.#bytes(key), result: CompareResult.EQUAL }
    const compare =
      expected === null
        ? { ...name, target: CompareTarget.VERSION, version: 0 }
        : { ...name, target: CompareTarget.VALUE, value: Buffer.from(expected) }
    return {
      unanswered: { seen, written },
      send: async (client, options) => {
        const success = [{ put: { key: name.key, value: Buffer.from(value) } }]
        const failure = [{ range: { key: name.key } }]
        const request = { compare: [compare], success, failure }
        const { header, succeeded, responses } = await client.call(procedures.transact, request, options)
        const { revision } = header!
        if (succeeded) return { revision, seen, written }
        const found = this.#valuesOf([key], responses[0]!.range!.kvs)
        if (found[key] === expected)
          throw new Error(`${key} has the value ${expected}, but the condition failed`)
        return { revision, seen: found, written: {} }
      },
    }
  }

  /** Writes two keys and reads the third one, at the same moment. */
  #change(keys: readonly string[]): Write {
    const at = this.#draw(keys.length)
    const read = keys[at]!
    const values = keys.filter(key => key !== read).map(key => [key, this.#nextValue()] as const)
    const written = Object.fromEntries(values)
    return {
      unanswered: { seen: {}, written },
      send: async (client, options) => {
        const puts = values.map(([key, value]) => ({
          put: { key: this.#bytes(key), value: Buffer.from(value), prevKv: true },
        }))
        const success = [...puts, { range: { key: this.#bytes(read) } }]
        const { header, responses } = await client.call(procedures.transact, { success }, options)
        const found = responses.flatMap(({ put, range }) => [put?.prevKv ?? [], range?.kvs ?? []].flat())
        return { revision: header!.revision, seen: this.#valuesOf(keys, found), written }
      },
    }
  }

  // --- Reads

  async #read(group: string, keys: readonly string[]): Promise<void> {
    const level = linearizableLevels[this.#draw(linearizableLevels.length)]!
    const calledAt = performance.now()
    const answer = await this.#range(keys, { 'read-level': level })
    if (answer) this.#note(group, { calledAt, answeredAt: performance.now(), ...answer, written: {} })
  }

  /** Reads what a node has, within different bounds. */
  async #readOld(keys: readonly string[]): Promise<void> {
    const maxAgeMs = 100 + this.#draw(1_000)
    const calledAt = performance.now()
    const [headers, minRevision, seesUntil] = [
      [{ 'read-level': 'local' }, 0, -Infinity] as const,
      [{ 'max-staleness': `${maxAgeMs}ms` }, 0, calledAt - maxAgeMs] as const,
      [{ 'min-revision': `${this.#lastRevision}` }, this.#lastRevision, -Infinity] as const,
    ][this.#draw(3)]!
    const answer = await this.#range(keys, headers)
    if (!answer) return
    const read = { calledAt, answeredAt: performance.now(), ...answer, minRevision, seesUntil }
    this.#options.history.oldReads.push(read)
  }

  /** Reads one key, or a whole group. */
  async #range(keys: readonly string[], headers: CallHeaders): Promise<Omit<Answer, 'written'> | undefined> {
    const [first, last] = [this.#bytes(keys[0]!), this.#bytes(`${keys.at(-1)}\0`)]
    const request = keys.length === 1 ? { key: first } : { key: first, rangeEnd: last }
    const answer = await this.#connection.attempt(client =>
      client.call(procedures.range, request, { headers }),
    )
    return answer && { revision: answer.header!.revision, seen: this.#valuesOf(keys, answer.kvs) }
  }

  // --- What the client knows

  #note(group: string, operation: Omit<StoreOperation, 'client' | 'group'>): void {
    const { history, name } = this.#options
    history.operations.push({ ...operation, client: name, group })
    if (operation.revision === undefined) return
    this.#lastRevision = Math.max(this.#lastRevision, operation.revision)
    for (const [key, value] of Object.entries({ ...operation.seen, ...operation.written }))
      this.#last.set(key, value)
  }

  #nextValue(): string {
    return `${this.#options.name}.${++this.#values}`
  }

  #bytes(key: string): Buffer {
    return Buffer.from(this.#options.prefix + key)
  }

  /** Returns the values of some keys. Those that were not found have none. */
  #valuesOf(keys: readonly string[], found: readonly Found[]): Values {
    const { length } = this.#options.prefix
    const values = found.map(({ key, value }) => [String(key).slice(length), String(value)] as const)
    return { ...Object.fromEntries(keys.map(key => [key, null])), ...Object.fromEntries(values) }
  }
}
