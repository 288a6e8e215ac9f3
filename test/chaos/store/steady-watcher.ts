/**
 * Watches all keys of a round. If the connection is lost, the watch continues on another node after the last
 * change that has arrived.
 */

import { type EtcdClient, procedures } from '../../../src/cli/kv/etcd-client.ts'
import { EventType } from '../../../src/kv/messages.ts'
import { StoreConnection } from '../../support/clients/store-connection.ts'
import { sleep, until } from '../../support/harness/process.ts'
import type { StoreHistory, Watched } from './store-history.ts'

const pauseMs = 50

export interface SteadyWatcherOptions {
  readonly endpoints: readonly string[]
  /** The index of the endpoint that is used first. */
  readonly first: number
  readonly prefix: string
  readonly history: StoreHistory
}

export class SteadyWatcher {
  readonly #options: SteadyWatcherOptions
  readonly #connection: StoreConnection
  readonly #watched: Watched
  #nextRevision = 1
  #cancel = () => {}
  #isStopping = false
  #running: Promise<void> | undefined

  constructor(options: SteadyWatcherOptions) {
    this.#options = options
    this.#connection = new StoreConnection(options.endpoints, options.first)
    this.#watched = { watcher: `watcher ${options.first + 1}`, changes: [] }
    options.history.watches.push(this.#watched)
  }

  /** First revision whose changes have not arrived yet. */
  get nextRevision(): number {
    return this.#nextRevision
  }

  start(fromRevision: number): void {
    this.#nextRevision = fromRevision
    this.#running = this.#run()
  }

  /** Waits until the changes of a revision have arrived. */
  async catchUp(revision: number, timeoutMs: number): Promise<void> {
    const what = `${this.#watched.watcher} to hear of revision ${revision}`
    await until(what, () => this.#nextRevision > revision, timeoutMs)
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    this.#cancel()
    await this.#running
    this.#connection.renew()
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      try {
        await this.#connection.attempt(client => this.#watch(client))
      } catch (error) {
        this.#options.history.refusals.push(`${this.#watched.watcher}: ${error}`)
        return
      }
      await sleep(pauseMs)
    }
  }

  async #watch(client: EtcdClient): Promise<void> {
    const { prefix } = this.#options
    const call = client.converse(procedures.watch)
    this.#cancel = () => call.cancel()
    const [key, rangeEnd] = [Buffer.from(prefix), Buffer.from(`${prefix}\xff`, 'latin1')]
    call.send({ create: { key, rangeEnd, startRevision: this.#nextRevision } })
    for await (const { canceled, compactRevision, cancelReason, events } of call.responses) {
      if (canceled)
        throw new Error(
          `cancelled at ${this.#nextRevision}: ${cancelReason}, compacted to ${compactRevision}`,
        )
      const heardAt = performance.now()
      for (const { type, kv } of events) {
        const { key: name, value, modRevision: revision } = kv!
        const change = { revision, key: String(name).slice(prefix.length), heardAt }
        this.#watched.changes.push({ ...change, value: type === EventType.DELETE ? null : String(value) })
        this.#nextRevision = revision + 1
      }
    }
  }
}
