/**
 * Clients of the key-value store in a simulated cluster. They write and read a few keys through all brokers,
 * and remember what they have seen. In the end, each key must have a linearizable history. They reach the
 * brokers through the simulated network, with gRPC, and for some reads with HTTP.
 *
 * Some clients have a session, and send a write again if nobody answers. It must be carried out only once.
 *
 * Others compete for a counter. Each change must find the number that the one before it has written.
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import type { KvError } from '../../src/kv/errors.ts'
import {
  CompareResult,
  CompareTarget,
  type KeyValue,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from '../../src/kv/messages.ts'
import {
  type DecodedMessage,
  type EncodableMessage,
  id64,
  int64,
  type ProtobufFields,
} from '../../src/protocol/protobuf/protobuf-message.ts'
import { findMisfit, type Operation } from '../support/checkers/linearizability.ts'
import { PortClient, type SentHeaders } from '../support/clients/port-client.ts'
import { callStore, post } from '../support/clients/store-calls.ts'
import type { RestoreCheck } from '../workloads/environment.ts'
import { type ClusterNode, type ClusterNodes, storeAddressOf } from './cluster-nodes.ts'
import type { Stall } from './delayed-frames.ts'
import type { Scene, Workload } from './workload.ts'

const CLIENTS = 3
const KEYS = ['a', 'b']
/** Number of operations of each client. The check takes longer if there are more that nobody has answered. */
const OPERATIONS = 40
const PAUSE_MS = 400
/** Number of times that a client with a session sends a write. */
const ATTEMPTS = 5
/** With large values, the log of the store is shortened several times in a run. */
const VALUE_BYTES = 3_000
/** Longer than the store tries to answer. */
const PATIENCE_MS = 12_000
/** Time in which each broker must answer after the faults. */
const ANSWER_MS = 30_000

/** Clients that change the counter, and how often each does so. All of them begin at the same time. */
const COUNTERS = 4
const COUNTS = 12
const COUNT_MS = 700
const COUNTER = Buffer.from('counter')

const txn = [TxnRequest, TxnResponse] as const
const range = [RangeRequest, RangeResponse] as const
const grant = [
  { ttl: int64(1), id: id64(2) },
  { id: id64(2), ttl: int64(3) },
] as const
const SESSION_SECONDS = 3_600
const LINEARIZABLE_LEVELS = ['log', 'index', 'lease']

/** A client. Its id is that of its session, if it has one. */
interface Client {
  readonly id: bigint | undefined
  sequence: number
}

const contentOf = (number: string) => Buffer.from(`${number} `.padEnd(VALUE_BYTES, '.'))
/** Returns the number in the value of a key, or null if the key was not found. */
const valueIn = (found: readonly { readonly value: Buffer }[] = []) =>
  found[0] ? String(found[0].value).split(' ')[0]! : null

type Counter = Pick<KeyValue, 'value' | 'modRevision'>

/** Reads the counter with HTTP. The list is empty if it does not exist yet. */
async function readCounter(port: PortClient): Promise<Counter[]> {
  const { header, kvs = [], message } = await post(port, 'kv/range', { key: COUNTER.toString('base64') })
  if (!header) throw new Error(message)
  return kvs.map((kv: Record<string, string>) => ({
    value: Buffer.from(kv.value!, 'base64'),
    modRevision: Number(kv.mod_revision),
  }))
}

export class StoreClients implements Workload {
  readonly #pace: number
  readonly #until: Scene['until']
  readonly #nodes: ClusterNodes
  readonly #ports: ReadonlyMap<ClusterNode, PortClient>
  readonly #random: Random
  readonly #fail: (text: string) => void
  /** The operations on each key. */
  readonly histories: ReadonlyMap<string, Operation[]> = new Map(KEYS.map(key => [key, []]))
  #values = 0
  /** The newest number of the counter that a client knows. Everybody must see it, or a later one. */
  #counted = 0

  constructor({ simulation, nodes, random, fail, until, pace }: Scene) {
    this.#pace = pace
    const network = simulation.network.host('store-clients')
    this.#until = until
    this.#nodes = nodes
    this.#ports = new Map(
      nodes.machines.map(node => [node, new PortClient(network, storeAddressOf(node.id))]),
    )
    this.#random = random
    this.#fail = fail
  }

  get counts() {
    const answered = [...this.histories.values()].flat().filter(({ answeredAt }) => answeredAt < Infinity)
    return { operations: answered.length, increments: this.#counted }
  }

  /** Resolves when all clients have ended, and checks what they have seen. */
  async run(): Promise<void> {
    const counters = Array.from({ length: COUNTERS }, () => this.#count())
    await Promise.all([...counters, ...Array.from({ length: CLIENTS }, () => this.#play())])
    this.#judge()
  }

  #judge(): void {
    for (const [key, history] of this.histories) {
      const misfit = findMisfit(history)
      if (misfit)
        this.#fail(
          `the history of key ${key} is not linearizable at ${textOf(misfit)}:\n${history.map(textOf).join('\n')}`,
        )
    }
  }

  check(): Promise<void> {
    return this.#until(ANSWER_MS, () => this.#findSilent())
  }

  /** The restored values count as reads that took as long as the backup. */
  atBackup(): RestoreCheck {
    return async backup => {
      await this.check()
      for (const [key, history] of this.histories) {
        const { kvs } = (await this.#ask('KV/Range', range, { key: Buffer.from(key) }))!
        history.push({ ...backup, seen: { [key]: valueIn(kvs) }, written: {} })
      }
      this.#judge()
    }
  }

  /** Closes all connections. A later request opens a new one. */
  async finish(): Promise<void> {
    for (const port of this.#ports.values()) await port.close()
  }

  /** Writes a key through a stalled link, and then elsewhere. The first value must not return. */
  async writeAcross({ sender, third, begun, ended }: Stall): Promise<void> {
    const key = Buffer.from('late')
    const put = async ({ broker }: ClusterNode, value: string) => {
      const written = broker?.context.store
        .open()
        .then(store => store.put({ key, value: Buffer.from(value) }))
      const outcome = written?.then(
        () => 'done',
        (error: KvError) => error.error,
      )
      return Promise.race([outcome, pause(this.#nodes.clock, PATIENCE_MS)])
    }
    await begun
    if ((await put(sender, 'given up')) !== 'TIMED_OUT' || (await put(third, 'last')) !== 'done') return
    await ended
    const found = await this.#ask('KV/Range', range, { key })
    if (found && String(found.kvs[0]?.value) !== 'last')
      this.#fail('a write that had timed out has replaced the next one of its client')
  }

  async #play(): Promise<void> {
    const { clock } = this.#nodes
    const id = this.#random.below(2) === 0 ? undefined : await this.#begin()
    const client: Client = { id, sequence: 0 }
    for (let number = 0; number < OPERATIONS / this.#pace; number++) {
      await pause(clock, this.#random.below(PAUSE_MS * this.#pace))
      const key = KEYS[this.#random.below(KEYS.length)]!
      const operation = await this.#operate(client, key)
      if (operation) this.histories.get(key)!.push(operation)
    }
  }

  async #count(): Promise<void> {
    const { clock } = this.#nodes
    const stepMs = COUNT_MS * this.#pace
    for (let number = 0; number < COUNTS / this.#pace; number++) {
      await pause(clock, stepMs - (clock.mono() % stepMs))
      const least = this.#counted
      const found = await this.#send(readCounter)
      if (found) await this.#increment(found[0], least)
    }
  }

  /** Adds one to the counter, as soon as nobody else has changed it since it was read. */
  async #increment(last: Counter | undefined, least: number): Promise<void> {
    const seen = Number(last?.value ?? 0)
    if (seen < least) this.#fail(`the counter was at ${least}, and then at ${seen}`)
    const before = this.#counted
    const put = { key: COUNTER, value: Buffer.from(`${seen + 1}`) }
    const answer = await this.#ask('KV/Txn', txn, {
      compare: [{ key: COUNTER, target: CompareTarget.MOD, modRevision: last?.modRevision ?? 0 }],
      success: [{ put }],
      failure: [{ range: { key: COUNTER } }],
    })
    if (!answer) return
    if (!answer.succeeded) return this.#increment(answer.responses[0]!.range!.kvs[0], before)
    if (seen < before) this.#fail(`the counter was at ${before}, and was then changed from ${seen}`)
    this.#counted = Math.max(this.#counted, seen + 1)
  }

  /** Begins a session. Returns undefined if there is no answer. */
  async #begin(): Promise<bigint | undefined> {
    return (await this.#ask('Lease/LeaseGrant', grant, { ttl: SESSION_SECONDS }))?.id
  }

  async #operate(client: Client, key: string): Promise<Operation | undefined> {
    const { clock } = this.#nodes
    const calledAt = clock.mono()
    const name = Buffer.from(key)
    const written = `${++this.#values}`
    const put = { key: name, value: contentOf(written) }
    switch (this.#random.below(3)) {
      case 0: {
        const answer = await this.#write(client, { success: [{ put }] })
        return {
          calledAt,
          answeredAt: answer ? clock.mono() : Infinity,
          seen: {},
          written: { [key]: written },
        }
      }
      case 1: {
        const wanted = `${1 + this.#random.below(this.#values)}`
        const condition = { key: name, target: CompareTarget.VALUE, result: CompareResult.EQUAL }
        const compare = [{ ...condition, value: contentOf(wanted) }]
        const failure = [{ range: { key: name } }]
        const answer = await this.#write(client, { compare, success: [{ put }], failure })
        const answeredAt = answer ? clock.mono() : Infinity
        if (!answer || answer.succeeded)
          return { calledAt, answeredAt, seen: { [key]: wanted }, written: { [key]: written } }
        const seen = valueIn(answer.responses[0]?.range?.kvs)
        if (seen === wanted) this.#fail(`key ${key} has the value ${wanted}, but the condition has failed`)
        return { calledAt, answeredAt, seen: { [key]: seen }, written: {} }
      }
      default: {
        const level = LINEARIZABLE_LEVELS[this.#random.below(LINEARIZABLE_LEVELS.length)]!
        const answer = await this.#ask('KV/Range', range, { key: name }, { 'read-level': level })
        const answeredAt = clock.mono()
        return answer && { calledAt, answeredAt, seen: { [key]: valueIn(answer.kvs) }, written: {} }
      }
    }
  }

  /** Writes in the client's session, if it has one. Returns undefined if the outcome is unknown. */
  async #write(client: Client, request: EncodableMessage<typeof TxnRequest>) {
    if (client.id === undefined) return this.#ask('KV/Txn', txn, request)
    const sequence = `${++client.sequence}`
    const headers = { 'client-id': client.id.toString(16), sequence }
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const answer = await this.#ask('KV/Txn', txn, request, headers)
      if (answer) return answer
    }
    return undefined
  }

  /** Returns which brokers do not answer, or undefined if all of them do. */
  async #findSilent(): Promise<string | undefined> {
    const { all } = this.#nodes
    const answers = await Promise.all(all.map(node => node.broker && this.#send(readCounter, node)))
    const silent = all.filter((_, i) => !answers[i])
    return silent.length === 0 ? undefined : `the store of ${silent.map(({ id }) => id)} does not answer`
  }

  /** Calls a procedure of any broker that runs. Returns undefined if there is no answer. */
  #ask<Request extends ProtobufFields, Response extends ProtobufFields>(
    name: string,
    messages: readonly [Request, Response],
    body: EncodableMessage<Request>,
    headers?: SentHeaders,
  ): Promise<DecodedMessage<Response> | undefined> {
    return this.#send(port => callStore(port, name, messages, body, headers))
  }

  /** Sends a request to a broker, or to any one that runs. Returns undefined if there is no answer. */
  async #send<T>(request: (port: PortClient) => Promise<T>, wanted?: ClusterNode): Promise<T | undefined> {
    const up = this.#nodes.all.filter(({ broker }) => broker)
    const node = wanted ?? up[this.#random.below(Math.max(1, up.length))]
    if (!node) return undefined
    // A broker that is paused does not answer.
    const silence = pause(this.#nodes.clock, PATIENCE_MS).then(() => undefined)
    return Promise.race([request(this.#ports.get(node)!).catch(() => undefined), silence])
  }
}

function textOf({ calledAt, answeredAt, seen, written }: Operation): string {
  const times = `${calledAt.toFixed(1)}–${answeredAt.toFixed(1)}`
  return `${times} saw ${JSON.stringify(seen)}, wrote ${JSON.stringify(written)}`
}
