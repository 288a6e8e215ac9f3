/**
 * Watches all keys of a round. If the connection is lost, the watch continues on another node after the last
 * change that has arrived.
 */

import { type EtcdClient, procedures } from '../../../src/cli/kv/etcd-client.ts'
import { StoreConnection } from '../../support/clients/store-connection.ts'
import { sleep, until } from '../../support/harness/process.ts'
import type { KvRecorder } from '../../workloads/kv/history.ts'
import { ALL_KEYS, type Change } from '../../workloads/kv/model.ts'
import { changeOf, type Delivery } from '../../workloads/kv/requests.ts'

const pauseMs = 50

export interface SteadyWatcherOptions {
  readonly endpoints: readonly string[]
  /** The index of the endpoint that is used first. */
  readonly first: number
  readonly prefix: string
  readonly recorder: KvRecorder
}

export class SteadyWatcher {
  readonly #options: SteadyWatcherOptions
  readonly #connection: StoreConnection
  readonly #name: string
  #deliveries: Delivery[] = []
  #nextRevision = 1
  #cancel = () => {}
  #isStopping = false
  #running: Promise<void> | undefined

  constructor(options: SteadyWatcherOptions) {
    this.#options = options
    this.#connection = new StoreConnection(options.endpoints, options.first)
    this.#name = `watcher ${options.first + 1}`
  }

  /** First revision whose changes have not arrived yet. */
  get nextRevision(): number {
    return this.#nextRevision
  }

  start(fromRevision: number): void {
    this.#nextRevision = fromRevision
    this.#deliveries = this.#options.recorder.noteCompleteWatch(ALL_KEYS, fromRevision)
    this.#running = this.#run()
  }

  /** Waits until the changes of a revision have arrived. */
  async catchUp(revision: number, timeoutMs: number): Promise<void> {
    const what = `${this.#name} to hear of revision ${revision}`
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
        this.#options.recorder.history.refusals.push(`${this.#name}: ${error}`)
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
    call.send({ create: { key, rangeEnd, prevKv: true, startRevision: this.#nextRevision } })
    for await (const { canceled, compactRevision, cancelReason, events } of call.responses) {
      if (canceled)
        throw new Error(
          `cancelled at ${this.#nextRevision}: ${cancelReason}, compacted to ${compactRevision}`,
        )
      if (events.length > 0) this.#note(events.map(event => changeOf({ ...event, kv: event.kv! })))
    }
  }

  #note(changes: readonly Change[]): void {
    const { recorder, first } = this.#options
    const { revision } = changes.at(-1)!
    this.#deliveries.push({ revision, changes })
    this.#nextRevision = revision + 1
    recorder.see(revision)
    if (first === 0) recorder.history.changes.push(...changes)
    for (const { key, entry } of changes) {
      const lease = !entry && recorder.history.leases.find(life => life.key === key)
      if (lease) lease.endedAt ??= performance.now()
    }
  }
}
