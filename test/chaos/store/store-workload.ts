/**
 * Creates the load of the key-value store in a round: clients that read and write, watchers that hear of
 * everything, leases, and a compaction now and then. With regions, there are also transfers between
 * accounts, and the regions split, merge and move where the clients work.
 */

import { RpcError } from '../../../src/base/node/rpc-client.ts'
import { procedures } from '../../../src/cli/kv/etcd-client.ts'
import { KvStatus } from '../../../src/kv/errors.ts'
import { RegionChanger } from '../../support/clients/region-changer.ts'
import { StoreConnection } from '../../support/clients/store-connection.ts'
import { SeededRandom } from '../../support/fakes/seeded-random.ts'
import type { Draw } from '../../support/harness/draw.ts'
import { sleep, until } from '../../support/harness/process.ts'
import { type KvHistory, KvRecorder } from '../../workloads/kv/history.ts'
import type { Operation } from '../../workloads/kv/model.ts'
import { RandomRequests } from '../../workloads/kv/random-requests.ts'
import { currentGroup, RegisterClient, readOf } from '../../workloads/kv/register-client.ts'
import { type KvTransport, sendOver } from '../../workloads/kv/requests.ts'
import { transfer } from '../../workloads/kv/transfer.ts'
import { AckTimes } from '../ack-times.ts'
import { LeaseHolder, leased } from './lease-holder.ts'
import { SteadyWatcher } from './steady-watcher.ts'

/** The name under which acknowledged writes are counted. */
const storeName = 'the key-value store'
const clients = 5
const clientPauseMs = 30
/** Number of clients that send a write again if there is no answer. */
const sessions = 3
const holders = 3
const tellers = 2
const tellerPauseMs = 50
const regionsMax = 10
const regionPauseMs = 300
const compactionMs = 4_000
const pauseMs = 100
const seedMax = 2 ** 31

export class StoreWorkload {
  readonly history: KvHistory
  readonly times = new AckTimes()
  /** Undefined if the store keeps its one region. */
  readonly regions: RegionChanger | undefined
  /** The number of confirmed transfers. */
  transfers = 0
  readonly #recorder: KvRecorder
  readonly #random: SeededRandom
  readonly #endpoints: readonly string[]
  readonly #prefix: string
  readonly #holders: readonly LeaseHolder[]
  readonly #watchers: readonly SteadyWatcher[]
  readonly #connection: StoreConnection
  #isStopping = false
  readonly #running: Promise<void>[] = []

  /** Endpoints have the form `host:port`. There is one for each node. */
  constructor(endpoints: readonly string[], name: string, draw: Draw, hasRegions = false) {
    const prefix = `${name}/`
    const recorder = new KvRecorder([1, 2, 3, 4].map(number => `${prefix}account-${number}`))
    const { history } = recorder
    this.history = history
    this.#recorder = recorder
    this.#random = new SeededRandom(draw(seedMax))
    this.#endpoints = endpoints
    this.#prefix = prefix
    this.#connection = new StoreConnection(endpoints, 0)
    const shared = () => ({ endpoints, prefix, recorder, seed: draw(seedMax) })
    this.#holders = Array.from(
      { length: holders },
      (_, index) => new LeaseHolder({ ...shared(), name: `holder${index + 1}` }),
    )
    this.#watchers = endpoints.map((_, first) => new SteadyWatcher({ endpoints, first, prefix, recorder }))
    if (!hasRegions) return
    const borders = () => [
      ...currentGroup(history, prefix).keys,
      ...currentGroup(history, prefix, 1).keys,
      ...history.accounts.slice(1),
      `${prefix}${leased}holder2`,
    ]
    const { refusals } = history
    this.regions = new RegionChanger({ ...shared(), borders, refusals, regionsMax, pauseMs: regionPauseMs })
  }

  async start(timeoutMs: number): Promise<void> {
    const first = (await this.#insist({ range: { key: this.#prefix } }, timeoutMs)) + 1
    for (const watcher of this.#watchers) watcher.start(first)
    for (const holder of this.#holders) holder.start()
    for (let index = 0; index < clients; index++) this.#running.push(this.#runClient(index))
    for (let index = 0; this.regions && index < tellers; index++) this.#running.push(this.#runTeller(index))
    this.#running.push(this.#compactOften())
    await this.regions?.start(2, timeoutMs)
    await this.progress(timeoutMs)
  }

  /** Waits until a write was acknowledged. */
  async progress(timeoutMs: number): Promise<void> {
    const since = performance.now()
    await until('a write of keys', () => this.times.haveAllMoved([storeName], since), timeoutMs, 20)
  }

  /** Ends the load, and adds the state of each node to the history. All nodes must run. */
  async stop(timeoutMs: number): Promise<void> {
    this.#isStopping = true
    await Promise.all([...this.#running, ...this.#holders.map(holder => holder.stop()), this.regions?.stop()])
    try {
      await this.regions?.whenSound(timeoutMs)
      await this.#whenLeasesHaveEnded(timeoutMs)
      const last = await this.#insist({ put: { key: `${this.#prefix}last`, value: '' } }, timeoutMs)
      await Promise.all(this.#watchers.map(watcher => watcher.catchUp(last, timeoutMs)))
      await Promise.all(this.#endpoints.map((_, index) => this.#hash(index, last, timeoutMs)))
    } finally {
      await Promise.all(this.#watchers.map(watcher => watcher.stop()))
      this.#connection.renew()
    }
  }

  async #runClient(index: number): Promise<void> {
    const name = `client${index + 1}`
    const connection = new StoreConnection(this.#endpoints, index)
    const client = new RegisterClient({
      name,
      prefix: this.#prefix,
      recorder: this.#recorder,
      transport: transportOf(connection),
      random: this.#random.fork(name),
      now: () => performance.now(),
      attempts: index < sessions ? Infinity : 1,
      onAcknowledged: () => this.times.add(storeName, performance.now(), 1),
    })
    await this.#repeat(name, clientPauseMs, () => client.operate())
    connection.renew()
  }

  async #runTeller(index: number): Promise<void> {
    const name = `teller${index + 1}`
    const connection = new StoreConnection(this.#endpoints, index)
    const requests = new RandomRequests(this.#random.fork(name))
    const call = (request: Operation) => this.#call(connection, request)
    const { accounts } = this.history
    await this.#repeat(name, tellerPauseMs, async () => {
      await call(readOf(accounts)) // a range across regions must not see half of a transfer
      if (await transfer(call, requests, accounts)) this.transfers++
    })
    connection.renew()
  }

  async #repeat(name: string, averagePauseMs: number, act: () => Promise<void>): Promise<void> {
    while (!this.#isStopping) {
      await act().catch(error => {
        this.history.refusals.push(`${name}: ${error}`)
        return sleep(1_000)
      })
      await sleep(this.#random.below(2 * averagePauseMs))
    }
  }

  #call(connection: StoreConnection, request: Operation) {
    return this.#recorder.call(request, () => sendOver(transportOf(connection), request))
  }

  /** Sends a request until it is answered. Returns the revision. */
  async #insist(request: Operation, timeoutMs: number): Promise<number> {
    let revision: number | undefined
    const isAnswered = async () => {
      revision = (await this.#call(this.#connection, request))?.revision
      return revision !== undefined
    }
    await until(`an answer to ${JSON.stringify(request)}`, isAnswered, timeoutMs, pauseMs)
    return revision!
  }

  /** Forgets what all watchers have heard of. */
  async #compactOften(): Promise<void> {
    for (let waitedMs = 0; !this.#isStopping; waitedMs += pauseMs) {
      await sleep(pauseMs)
      if (waitedMs < compactionMs) continue
      waitedMs = 0
      const revision = Math.min(...this.#watchers.map(({ nextRevision }) => nextRevision)) - 1
      await this.#connection
        .attempt(client => client.call(procedures.compact, { revision }))
        .catch(unlessOutOfRange) // an earlier compaction without an answer was carried out
        .catch(error => this.history.refusals.push(`compaction: ${error}`))
    }
  }

  async #whenLeasesHaveEnded(timeoutMs: number): Promise<void> {
    const [key, rangeEnd] = ['', '\xff'].map(end => Buffer.from(this.#prefix + leased + end, 'latin1'))
    const request = { key: key!, rangeEnd: rangeEnd! }
    const isEmpty = async () =>
      (await this.#connection.attempt(client => client.call(procedures.range, request)))?.count === 0
    await until('the keys of all leases to be gone', isEmpty, timeoutMs, pauseMs)
  }

  async #hash(index: number, revision: number, timeoutMs: number): Promise<void> {
    const connection = new StoreConnection([this.#endpoints[index]!], 0)
    const node = `node ${index + 1}`
    const isThere = async () => {
      const hash = connection.attempt(client => client.call(procedures.hash, { revision }))
      const answer = await hash.catch(unlessOutOfRange) // the node may not have this revision yet
      if (answer) this.history.hashes.push({ node, hash: answer.hash })
      return answer !== undefined
    }
    await until(`the checksum of ${node}`, isThere, timeoutMs, pauseMs)
    connection.renew()
  }
}

function transportOf(connection: StoreConnection): KvTransport {
  return (procedure, request, headers = {}) =>
    connection.attempt(client => client.call(procedure, request, { headers }))
}

/** Ignores that a revision is too old or too new. */
function unlessOutOfRange(error: unknown): undefined {
  if (!(error instanceof RpcError && error.code === KvStatus.OUT_OF_RANGE)) throw error
}
