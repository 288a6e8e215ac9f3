/**
 * Reads and writes a few keys with gRPC, at all read levels, and records what it has seen. A client with a
 * session sends a write again if there is no answer. The store must carry it out once.
 *
 * Every value that is written is unique. The keys belong to groups, as in `17/a`. Each is used for a short
 * time, so that its history can be checked by trying all orders.
 */
import type { Random } from '../../../src/base/random.ts'
import { procedures } from '../../../src/cli/kv/etcd-client.ts'
import type { Values } from '../../support/checkers/linearizability.ts'
import type { KvHistory, KvRecorder, RegisterOperation } from './history.ts'
import type { Answer, Condition, Entry, Operation } from './model.ts'
import { type KvHeaders, type KvTransport, type Reply, sendOver } from './requests.ts'

const KEY_NAMES = ['a', 'b', 'c']
const GROUP_OPERATIONS = 400
const SESSION_SECONDS = 3_600
const LINEARIZABLE_LEVELS = ['index', 'lease', 'log']

/** Returns the group of keys that the clients use now, or a later one. */
export function currentGroup({ operations }: KvHistory, prefix: string, ahead = 0) {
  const group = `${Math.floor(operations.length / GROUP_OPERATIONS) + ahead}`
  return { group, keys: KEY_NAMES.map(name => `${prefix}${group}/${name}`) }
}

/** Returns a read of one key, or of the span of several ascending ones. */
export function readOf(keys: readonly string[]): Operation {
  return { range: { key: keys[0]!, ...(keys.length > 1 && { end: `${keys.at(-1)}\0` }) } }
}

/** Returns the values that some keys had before a request. Those that its answer lacks had none. */
export function valuesIn(answer: Answer, keys: readonly string[]): Values {
  const entriesOf = ({ entries = [], previous = [], answers = [] }: Answer): Entry[] => [
    ...entries,
    ...previous,
    ...answers.flatMap(entriesOf),
  ]
  const found = entriesOf(answer).map(({ key, value }) => [key, value])
  return Object.fromEntries([...keys.map(key => [key, null]), ...found])
}

export interface RegisterClientOptions {
  readonly name: string
  /** Beginning of the names of all keys. */
  readonly prefix: string
  readonly recorder: KvRecorder
  readonly transport: KvTransport
  readonly random: Random
  readonly now: () => number
  /** How often a write is sent at most. With more than one attempt, the client has a session. */
  readonly attempts: number
  readonly valueBytes?: number
  readonly onAcknowledged?: () => void
}

type Outcome = Pick<RegisterOperation, 'seen' | 'written'> & { readonly reply: Reply | undefined }

export class RegisterClient {
  readonly #options: RegisterClientOptions
  #session: bigint | undefined
  #sequence = 0
  #values = 0
  /** The last value that the client has seen of each key. */
  readonly #last: Record<string, string | null> = {}
  #lastRevision = 1

  constructor(options: RegisterClientOptions) {
    this.#options = options
  }

  /** Carries out one random operation. Throws if the store answers with an error that it must not give. */
  async operate(): Promise<void> {
    const { name, prefix, recorder, transport, now, attempts } = this.#options
    if (attempts > 1) {
      this.#session ??= (await transport(procedures.grantLease, { ttl: SESSION_SECONDS }))?.id
      if (this.#session === undefined) return
    }
    const { group, keys } = currentGroup(recorder.history, prefix)
    const key = this.#pick(keys)
    const calledAt = now()
    const outcome = await this.#pick<() => Promise<Outcome | undefined>>([
      () => this.#put(key),
      // Deletions have no unique value, so each one without an answer doubles the orders to try.
      () => (attempts > 1 ? this.#delete(key) : this.#put(key)),
      () => this.#compareAndSet(key),
      () => this.#compareAndSet(key),
      () => this.#putOthers(key, keys),
      () => this.#read([key]),
      () => this.#read(keys),
      () => this.#readOld(keys),
    ])()
    if (!outcome) return
    const { reply, seen, written } = outcome
    const times = { calledAt, answeredAt: reply ? now() : Infinity }
    recorder.history.operations.push({
      client: name,
      group,
      ...times,
      revision: reply?.revision,
      seen,
      written,
    })
    if (!reply) return
    this.#lastRevision = Math.max(this.#lastRevision, reply.revision)
    Object.assign(this.#last, seen, written)
  }

  #put(key: string): Promise<Outcome> {
    const value = this.#nextValue()
    return this.#write({ put: { key, value, prevKv: true } }, [key], { [key]: value })
  }

  #delete(key: string): Promise<Outcome> {
    return this.#write({ remove: { key, prevKv: true } }, [key], { [key]: null })
  }

  /** Replaces a value, if it is still the one that the client has seen last. */
  async #compareAndSet(key: string): Promise<Outcome> {
    const [expected, value] = [this.#last[key] ?? null, this.#nextValue()]
    const condition: Condition = {
      key,
      field: expected === null ? 'version' : 'value',
      is: '=',
      operand: expected ?? 0,
    }
    const txn = { compare: [condition], success: [{ put: { key, value } }], failure: [readOf([key])] }
    const outcome = await this.#write({ txn }, [key], { [key]: value })
    const hasFailed = outcome.reply?.answer.succeeded === false
    return hasFailed ? { ...outcome, written: {} } : { ...outcome, seen: { [key]: expected } }
  }

  /** Reads one key and writes the others, at the same moment. */
  #putOthers(read: string, keys: readonly string[]): Promise<Outcome> {
    const values = keys.filter(key => key !== read).map(key => [key, this.#nextValue()] as const)
    const puts = values.map(([key, value]) => ({ put: { key, value, prevKv: true } }))
    const txn = { compare: [], success: [...puts, readOf([read])], failure: [] }
    return this.#write({ txn }, keys, Object.fromEntries(values))
  }

  /** The answer to the request shows the values that `keys` had. */
  async #write(request: Operation, keys: readonly string[], written: Values): Promise<Outcome> {
    const { recorder, transport, attempts, valueBytes, onAcknowledged } = this.#options
    const id = this.#session?.toString(16)
    const headers: KvHeaders = id ? { 'client-id': id, sequence: `${++this.#sequence}` } : {}
    const reply = await recorder.call(request, async () => {
      let reply: Reply | undefined
      for (let attempt = 0; !reply && attempt < attempts; attempt++)
        reply = await sendOver(transport, request, headers, valueBytes)
      return reply
    })
    if (reply) onAcknowledged?.()
    return { reply, seen: reply ? valuesIn(reply.answer, keys) : {}, written }
  }

  async #read(keys: readonly string[]): Promise<Outcome | undefined> {
    const reply = await this.#range(keys, { 'read-level': this.#pick(LINEARIZABLE_LEVELS) })
    return reply && { reply, seen: valuesIn(reply.answer, keys), written: {} }
  }

  /** Reads what a node has, within different bounds. */
  async #readOld(keys: readonly string[]): Promise<undefined> {
    const { recorder, random, now } = this.#options
    const [calledAt, maxAgeMs] = [now(), 100 + random.below(1_000)]
    const [headers, minRevision, seesUntil] = this.#pick<[KvHeaders, number, number]>([
      [{ 'read-level': 'local' }, 0, -Infinity],
      [{ 'max-staleness': `${maxAgeMs}ms` }, 0, calledAt - maxAgeMs],
      [{ 'min-revision': `${this.#lastRevision}` }, this.#lastRevision, -Infinity],
    ])
    const revision = (await this.#range(keys, headers, minRevision))?.revision
    if (revision !== undefined)
      recorder.history.oldReads.push({ calledAt, answeredAt: now(), revision, minRevision, seesUntil })
  }

  #range(keys: readonly string[], headers: KvHeaders, floor?: number): Promise<Reply | undefined> {
    const { recorder, transport } = this.#options
    const request = readOf(keys)
    return recorder.call(request, () => sendOver(transport, request, headers), floor)
  }

  #nextValue(): string {
    return `${this.#options.name}.${++this.#values}`
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.#options.random.below(list.length)]!
  }
}
