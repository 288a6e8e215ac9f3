/**
 * Runs the clients of `test/workloads/kv` in a simulated cluster. They reach all brokers over the simulated
 * network, with gRPC. Others compete for a counter, which they read with HTTP.
 *
 * Nobody compacts the store, so in the end each broker can tell the checker of all changes.
 */

import { pause } from '../../src/base/clock.ts'
import { RpcError } from '../../src/base/node/rpc-client.ts'
import type { Random } from '../../src/base/random.ts'
import type { KvError } from '../../src/kv/errors.ts'
import { decodeMessage, encodeMessage } from '../../src/protocol/protobuf/protobuf-message.ts'
import { PortClient } from '../support/clients/port-client.ts'
import { post } from '../support/clients/store-calls.ts'
import { unknownOutcomes } from '../support/clients/store-connection.ts'
import type { RestoreCheck } from '../workloads/environment.ts'
import { findViolation } from '../workloads/kv/checker.ts'
import { KvRecorder } from '../workloads/kv/history.ts'
import type { Entry, Operation } from '../workloads/kv/model.ts'
import { currentGroup, RegisterClient, readOf, valuesIn } from '../workloads/kv/register-client.ts'
import { type KvTransport, type Reply, sendOver, watch } from '../workloads/kv/requests.ts'
import { type ClusterNode, type ClusterNodes, storeAddressOf } from './cluster-nodes.ts'
import type { Stall } from './delayed-frames.ts'
import type { Scene, Workload } from './workload.ts'

const CLIENTS = 3
const PREFIX = 'load/'
const WATCHED = { key: PREFIX, end: `${PREFIX}~` }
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
const COUNTER = `${PREFIX}counter`

/** Reads the counter with HTTP. */
async function readCounter(port: PortClient): Promise<Reply> {
  const {
    header,
    kvs = [],
    count = 0,
    more = false,
    message,
  } = await post(port, 'kv/range', { key: btoa(COUNTER) })
  if (!header) throw new Error(message)
  const entries = kvs.map(
    (kv: Record<string, string>): Entry => ({
      key: atob(kv.key!),
      value: atob(kv.value!),
      create: Number(kv.create_revision),
      mod: Number(kv.mod_revision),
      version: Number(kv.version),
      lease: Number(kv.lease ?? 0),
    }),
  )
  return { revision: Number(header.revision), answer: { entries, count: Number(count), more } }
}

export class StoreClients implements Workload {
  readonly #pace: number
  readonly #until: Scene['until']
  readonly #nodes: ClusterNodes
  readonly #ports: ReadonlyMap<ClusterNode, PortClient>
  readonly #random: Random
  readonly #fail: (text: string) => void
  readonly #recorder = new KvRecorder([])
  readonly history = this.#recorder.history
  #increments = 0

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
    const answered = this.history.operations.filter(({ answeredAt }) => answeredAt < Infinity)
    return { operations: answered.length, increments: this.#increments }
  }

  run(): Promise<unknown> {
    const counters = Array.from({ length: COUNTERS }, () => this.#count())
    return Promise.all([...counters, ...Array.from({ length: CLIENTS }, (_, index) => this.#play(index))])
  }

  async check(): Promise<void> {
    await this.#until(ANSWER_MS, () => this.#findSilent())
    await this.#insist({ range: WATCHED })
    await this.#readChanges()
    this.#judge()
  }

  /** The restored values count as a read that took as long as the backup. */
  atBackup(): RestoreCheck {
    return async backup => {
      await this.#until(ANSWER_MS, () => this.#findSilent())
      const { group, keys } = currentGroup(this.history, PREFIX)
      const seen = valuesIn((await sendOver(this.#transport, readOf(keys)))!.answer, keys)
      this.history.operations.push({
        ...backup,
        client: 'the backup',
        group,
        revision: undefined,
        seen,
        written: {},
      })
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
    const found = await sendOver(this.#transport, readOf([String(key)]))
    if (found && found.answer.entries![0]?.value !== 'last')
      this.#fail('a write that had timed out has replaced the next one of its client')
  }

  #judge(): void {
    const violation = findViolation(this.history)
    if (violation) this.#fail(violation)
  }

  /** Lets a watch in each broker deliver all changes, up to a last write. They replace earlier ones. */
  async #readChanges(): Promise<void> {
    const last = await this.#insist({ put: { key: `${PREFIX}last`, value: '' } })
    this.history.watches.length = 0
    this.history.changes.length = 0
    for (const { broker } of this.#nodes.all) {
      const deliveries = this.#recorder.noteCompleteWatch(WATCHED, 1)
      const ending = new AbortController()
      for await (const delivery of await watch(
        await broker!.context.store.open(),
        WATCHED,
        1,
        ending.signal,
      )) {
        const changes = delivery.changes.filter(({ revision }) => revision <= last.revision)
        deliveries.push({ ...delivery, changes })
        if (delivery.revision >= last.revision) break
      }
      ending.abort()
    }
    this.history.changes.push(...this.history.watches[0]!.deliveries.flatMap(({ changes }) => changes))
  }

  async #play(index: number): Promise<void> {
    const { clock } = this.#nodes
    const client = new RegisterClient({
      name: `client${index + 1}`,
      prefix: PREFIX,
      recorder: this.#recorder,
      transport: this.#transport,
      random: this.#random,
      now: () => clock.mono(),
      attempts: this.#random.below(2) === 0 ? 1 : ATTEMPTS,
      valueBytes: VALUE_BYTES,
    })
    for (let number = 0; number < OPERATIONS / this.#pace; number++) {
      await pause(clock, this.#random.below(PAUSE_MS * this.#pace))
      await client.operate()
    }
  }

  async #count(): Promise<void> {
    const { clock } = this.#nodes
    const stepMs = COUNT_MS * this.#pace
    for (let number = 0; number < COUNTS / this.#pace; number++) {
      await pause(clock, stepMs - (clock.mono() % stepMs))
      const reply = await this.#recorder.call(readOf([COUNTER]), () => this.#send(readCounter))
      if (reply) await this.#increment(reply.answer.entries![0])
    }
  }

  /** Adds one to the counter, as soon as nobody else has changed it since it was read. */
  async #increment(last: Entry | undefined): Promise<void> {
    const compare = [{ key: COUNTER, field: 'mod', is: '=', operand: last?.mod ?? 0 }] as const
    const success = [{ put: { key: COUNTER, value: `${Number(last?.value ?? 0) + 1}` } }]
    const reply = await this.#call({ txn: { compare, success, failure: [readOf([COUNTER])] } })
    if (reply?.answer.succeeded) this.#increments++
    else if (reply) await this.#increment(reply.answer.answers![0]!.entries![0])
  }

  #call(request: Operation): Promise<Reply | undefined> {
    return this.#recorder.call(request, () => sendOver(this.#transport, request))
  }

  async #insist(request: Operation): Promise<Reply> {
    let reply: Reply | undefined
    await this.#until(ANSWER_MS, async () => {
      reply = await this.#call(request)
      return reply ? undefined : `the store does not answer ${JSON.stringify(request)}`
    })
    return reply!
  }

  /** Returns which brokers do not answer, or undefined if all of them do. */
  async #findSilent(): Promise<string | undefined> {
    const { all } = this.#nodes
    const answers = await Promise.all(all.map(node => node.broker && this.#send(readCounter, node)))
    const silent = all.filter((_, i) => !answers[i])
    return silent.length === 0 ? undefined : `the store of ${silent.map(({ id }) => id)} does not answer`
  }

  readonly #transport: KvTransport = ({ path, request, response }, body, headers) =>
    this.#send(async port =>
      decodeMessage(response, await port.call(path, encodeMessage(request, body), headers)),
    )

  /** Sends a request to a broker, or to any one that runs. Returns undefined if there is no answer. */
  async #send<T>(request: (port: PortClient) => Promise<T>, wanted?: ClusterNode): Promise<T | undefined> {
    const up = this.#nodes.all.filter(({ broker }) => broker)
    const node = wanted ?? up[this.#random.below(Math.max(1, up.length))]
    if (!node) return undefined
    // A broker that is paused does not answer.
    const silence = pause(this.#nodes.clock, PATIENCE_MS).then(() => undefined)
    return Promise.race([request(this.#ports.get(node)!), silence]).catch(error => {
      if (error instanceof RpcError && !unknownOutcomes.has(error.code))
        this.history.refusals.push(`a client of node ${node.id} has got ${error}`)
      return undefined
    })
  }
}
