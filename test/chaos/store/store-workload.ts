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
import type { Draw } from '../../support/harness/draw.ts'
import { sleep, until } from '../../support/harness/process.ts'
import { AckTimes } from '../ack-times.ts'
import { LeaseHolder, leased } from './lease-holder.ts'
import { currentGroup, SteadyClient, storeName } from './steady-client.ts'
import { SteadyWatcher } from './steady-watcher.ts'
import { emptyStoreHistory } from './store-history.ts'
import { accounts, Teller } from './teller.ts'

const clients = 5
/** Number of clients that send a write again if there is no answer. */
const sessions = 3
const holders = 3
const tellers = 2
const regionsMax = 10
const regionPauseMs = 300
const compactionMs = 4_000
const pauseMs = 100
const seedMax = 2 ** 31

export class StoreWorkload {
  readonly history = emptyStoreHistory()
  readonly times = new AckTimes()
  /** Undefined if the store keeps its one region. */
  readonly regions: RegionChanger | undefined
  readonly #tellers: readonly Teller[] = []
  readonly #endpoints: readonly string[]
  readonly #prefix: string
  readonly #clients: readonly SteadyClient[]
  readonly #holders: readonly LeaseHolder[]
  readonly #watchers: readonly SteadyWatcher[]
  readonly #connection: StoreConnection
  #isStopping = false
  #compacting: Promise<void> | undefined

  /** Endpoints have the form `host:port`. There is one for each node. */
  constructor(endpoints: readonly string[], name: string, draw: Draw, hasRegions = false) {
    const { history, times } = this
    const prefix = `${name}/`
    this.#endpoints = endpoints
    this.#prefix = prefix
    this.#connection = new StoreConnection(endpoints, 0)
    const shared = () => ({ endpoints, prefix, history, seed: draw(seedMax) })
    this.#clients = Array.from({ length: clients }, (_, index) => {
      const hasSession = index < sessions
      return new SteadyClient({ ...shared(), times, hasSession, name: `client${index + 1}` })
    })
    this.#holders = Array.from(
      { length: holders },
      (_, index) => new LeaseHolder({ ...shared(), name: `holder${index + 1}` }),
    )
    this.#watchers = endpoints.map((_, first) => new SteadyWatcher({ endpoints, first, prefix, history }))
    if (!hasRegions) return
    this.#tellers = Array.from({ length: tellers }, () => new Teller(shared()))
    const borders = () =>
      [
        ...currentGroup(history).keys,
        ...currentGroup(history, 1).keys,
        ...accounts.slice(1),
        `${leased}holder2`,
      ].map(key => prefix + key)
    const { refusals } = history
    this.regions = new RegionChanger({ ...shared(), borders, refusals, regionsMax, pauseMs: regionPauseMs })
  }

  async start(timeoutMs: number): Promise<void> {
    const first = (await this.#write('first', timeoutMs)) + 1
    for (const watcher of this.#watchers) watcher.start(first)
    for (const actor of [...this.#clients, ...this.#holders, ...this.#tellers]) actor.start()
    this.#compacting = this.#compactOften()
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
    const actors = [...this.#clients, ...this.#holders, ...this.#tellers, this.regions]
    await Promise.all(actors.map(actor => actor?.stop()))
    await this.#compacting
    try {
      await this.regions?.whenSound(timeoutMs)
      await this.#whenLeasesHaveEnded(timeoutMs)
      const last = await this.#write('last', timeoutMs)
      await Promise.all(this.#watchers.map(watcher => watcher.catchUp(last, timeoutMs)))
      await Promise.all(this.#endpoints.map((_, index) => this.#hash(index, last, timeoutMs)))
    } finally {
      await Promise.all(this.#watchers.map(watcher => watcher.stop()))
      this.#connection.renew()
    }
  }

  /** Writes a key that belongs to no group. Returns the revision. */
  async #write(name: string, timeoutMs: number): Promise<number> {
    const key = Buffer.from(this.#prefix + name)
    let revision: number | undefined
    const isWritten = async () => {
      const answer = await this.#connection.attempt(client => client.call(procedures.put, { key }))
      revision = answer?.header?.revision
      return revision !== undefined
    }
    await until(`the ${name} write of keys`, isWritten, timeoutMs, pauseMs)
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

/** Ignores that a revision is too old or too new. */
function unlessOutOfRange(error: unknown): undefined {
  if (!(error instanceof RpcError && error.code === KvStatus.OUT_OF_RANGE)) throw error
}
