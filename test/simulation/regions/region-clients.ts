/**
 * The clients of a store with regions. They write, read, transfer, lease, compact and watch through all
 * brokers, and note everything for the checker.
 *
 * One watch records all changes, and goes on at another broker if its own fails. No compaction passes it.
 */

import { type Clock, pause } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import type { WriteSession } from '../../../src/kv/machine/sessions.ts'
import type { KvStore } from '../../../src/kv/server/kv-store.ts'
import { type Call, KvRecorder, type Watch } from '../../workloads/kv/history.ts'
import { ALL_KEYS, includes, type Keys, type Request } from '../../workloads/kv/model.ts'
import { ACCOUNTS, KEYS, RandomRequests } from '../../workloads/kv/random-requests.ts'
import { send, watch } from '../../workloads/kv/requests.ts'
import { transfer } from '../../workloads/kv/transfer.ts'
import type { ClusterNode } from '../cluster-nodes.ts'
import type { StoreAccess } from './store-access.ts'

const REFUSALS = ['COMPACTED', 'KEY_NOT_FOUND', 'LEASE_NOT_FOUND']
/** A client goes on after this time, so that a region without a leader does not leave the others idle. */
const PATIENCE_MS = 400
const RETRY_MS = 50
const LONG_SECONDS = 3_600
const SHORT_SECONDS = 2

export interface Load {
  /** Longest pause of a client between two requests. */
  readonly pauseMs: number
  readonly valueBytes: number
  readonly compacts: boolean
}

export class RegionClients {
  readonly #recorder = new KvRecorder(ACCOUNTS)
  readonly history = this.#recorder.history
  /** Called when a write is sent to a node, which then coordinates it. */
  onWrite: (node: ClusterNode) => void = () => {}
  readonly #access: StoreAccess
  readonly #clock: Clock
  readonly #random: Random
  readonly #load: Load
  readonly #requests: RandomRequests
  readonly #fail: (text: string) => void
  readonly #work = new Set<Promise<unknown>>()
  readonly #openWatches = new Set<Watch>()
  #compacting = 0
  #leases = 0
  #isStopped = false

  constructor(access: StoreAccess, clock: Clock, random: Random, load: Load, fail: (text: string) => void) {
    this.#access = access
    this.#clock = clock
    this.#random = random
    this.#load = load
    this.#requests = new RandomRequests(random)
    this.#fail = fail
  }

  start(): void {
    const { pauseMs, compacts } = this.#load
    const requests = this.#requests
    void this.#record()
    for (let count = 0; count < 3; count++) this.#repeat(pauseMs, () => this.#call(requests.write()))
    for (let count = 0; count < 2; count++) this.#repeat(pauseMs, () => this.#call(requests.read()))
    for (let count = 0; count < 2; count++) this.#repeat(2 * pauseMs, () => this.#transfer())
    this.#repeat(600, () => this.#lease())
    if (compacts) this.#repeat(1_000, () => this.#compact())
    this.#track(this.#writeInSession())
    for (let count = 0; count < 3; count++) void this.#keepWatching()
  }

  /** Lets the clients send nothing new. Their watches stay open. */
  stop(): void {
    this.#isStopped = true
  }

  findBusy(): string | undefined {
    return this.#work.size > 0 ? `${this.#work.size} clients still wait for an answer` : undefined
  }

  /** Ends all leases, writes every key, and reads the whole store through each of some nodes. */
  async finish(nodes: readonly ClusterNode[]): Promise<void> {
    const insist = async (make: () => Request, node?: ClusterNode) => {
      for (;;) {
        const { reply, error } = await this.#call(make(), node)
        if (reply || error) return reply
        await pause(this.#clock, RETRY_MS)
      }
    }
    const read = (node?: ClusterNode) => insist(() => ({ range: ALL_KEYS }), node)
    await Promise.all(this.#requests.leases.map(revoke => insist(() => ({ revoke }))))
    // A lease that is ending is not found, although its keys are still there.
    while ((await read())!.answer.entries!.some(({ lease }) => lease !== 0))
      await pause(this.#clock, RETRY_MS)
    await Promise.all(KEYS.map(key => insist(() => ({ put: { key, value: this.#requests.value() } }))))
    for (const key of ACCOUNTS) while (!(await this.#transfer(key))) await pause(this.#clock, RETRY_MS)
    await Promise.all(nodes.map(read))
  }

  /** Returns which watch has not delivered everything yet. */
  findLateWatch(): string | undefined {
    const { calls, changes } = this.history
    const written = calls.findLast(({ request, reply }) => 'txn' in request && reply)!.reply!.revision
    if (this.#recorded < written) return `the watch of all keys is at ${this.#recorded}, not at ${written}`
    for (const { keys, start, begunAt, deliveries } of this.#openWatches) {
      const due = changes.findLast(({ key }) => includes(keys, key))?.revision ?? 0
      const isWanted =
        start > 0 ? due >= start : calls.slice(begunAt).some(({ reply }) => reply?.revision === due)
      const reached = deliveries.at(-1)?.revision ?? 0
      if (isWanted && reached < due)
        return `the watch of ${JSON.stringify(keys)} is at ${reached}, not at ${due}`
    }
    return undefined
  }

  get #recorded(): number {
    return this.history.changes.at(-1)?.revision ?? 1
  }

  #track<T>(work: Promise<T>): Promise<T> {
    this.#work.add(work)
    void work.then(() => this.#work.delete(work))
    return work
  }

  #repeat(pauseMs: number, work: () => Promise<unknown>): void {
    const loop = async () => {
      while (!this.#isStopped) {
        await Promise.race([this.#track(work()), pause(this.#clock, PATIENCE_MS)])
        await pause(this.#clock, this.#random.below(pauseMs))
      }
    }
    void loop()
  }

  #see(revision: number): void {
    if (revision > this.#recorder.seen) this.#requests.revisions.push(revision)
    this.#recorder.see(revision)
  }

  #call(request: Request, node?: ClusterNode): Promise<Call> {
    return this.#send(this.#recorder.note(request), undefined, node)
  }

  async #send(call: Call, session?: WriteSession, node = this.#access.anyNode()): Promise<Call> {
    const sending = { session, valueBytes: this.#load.valueBytes }
    if (!('range' in call.request)) this.onWrite(node)
    const { result, error } = await this.#access.call(
      store => send(store, call.request, sending),
      REFUSALS,
      node,
    )
    if (result) {
      call.reply = result
      this.#see(result.revision)
    }
    if (error)
      Object.assign(call, { error, compacting: this.#compacting, endedAt: this.history.calls.length })
    return call
  }

  #transfer(from?: string): Promise<boolean> {
    return transfer(async request => (await this.#call(request)).reply, this.#requests, ACCOUNTS, from)
  }

  /** Returns undefined if there is no answer. */
  async #grant(ttl: number): Promise<number | undefined> {
    const lease = ++this.#leases
    // For the checker, a lease that may run out is a revocation without an answer.
    if (ttl === SHORT_SECONDS) this.#recorder.note({ revoke: lease })
    const { result } = await this.#access.call(
      store => store.propose({ grant: { lease: BigInt(lease), ttl } }),
      [],
    )
    return result && lease
  }

  async #lease(): Promise<void> {
    const runsOut = this.#requests.oneIn(4)
    const lease = await this.#grant(runsOut ? SHORT_SECONDS : LONG_SECONDS)
    if (!lease) return
    this.#requests.leases.push(lease)
    await this.#call(this.#requests.attachment(lease))
    await pause(this.#clock, this.#random.below(300))
    if (!runsOut) await this.#call({ revoke: lease })
  }

  /** Sends each write until it is answered, and some of them once more. The answer must stay the same. */
  async #writeInSession(): Promise<void> {
    let lease: number | undefined
    while (!lease && !this.#isStopped) lease = await this.#grant(LONG_SECONDS)
    for (let sequence = 1; !this.#isStopped; sequence++) {
      const session = { lease: BigInt(lease!), sequence }
      const call = this.#recorder.note(this.#requests.write())
      let attempts = 0
      do {
        await pause(this.#clock, attempts++ > 0 ? RETRY_MS : 0)
        await this.#send(call, session)
      } while (!call.reply && !call.error && attempts < 5)
      // An error is not stored, so an earlier attempt may still be carried out.
      if (call.error && attempts > 1) delete call.error
      if (call.reply && this.#requests.oneIn(3)) await this.#repeatAnswered(call, session)
      await pause(this.#clock, this.#random.below(this.#load.pauseMs))
    }
  }

  async #repeatAnswered({ request, floor, compacted, reply }: Call, session: WriteSession): Promise<void> {
    const again = await this.#send({ request, floor, compacted }, session)
    const [first, second] = [reply, again.reply ?? again.error ?? reply].map(one => JSON.stringify(one))
    const hasWritten = /"previous"/.test(first!) // a request that only reads may be carried out again
    if (hasWritten && first !== second)
      this.#fail(`a repeated write has another answer\n${JSON.stringify(request)}\n${first}\n${second}`)
  }

  async #compact(): Promise<void> {
    const revision = Math.min(this.#requests.revision(), this.#recorded)
    if (revision <= this.#compacting) return
    this.#compacting = revision
    const { result } = await this.#access.call(store => store.compact(revision), ['COMPACTED'])
    if (result) this.#recorder.compacted = Math.max(this.#recorder.compacted, revision)
  }

  async #record(): Promise<void> {
    for (; ; await pause(this.#clock, RETRY_MS)) {
      const node = this.#access.anyNode()
      const { broker } = node
      const follow = async (store: KvStore) => {
        for await (const { changes } of await watch(
          store,
          ALL_KEYS,
          this.#recorded + 1,
          new AbortController().signal,
        )) {
          if (node.broker !== broker) return
          this.history.changes.push(...changes)
          this.#see(this.#recorded)
        }
      }
      await this.#access.call(follow, [], node)
    }
  }

  async #keepWatching(): Promise<void> {
    const requests = this.#requests
    while (!this.#isStopped) {
      const ending = new AbortController()
      this.#clock.after(this.#random.below(2_000), () => this.#isStopped || ending.abort(), 'end of a watch')
      const keys = requests.oneIn(4) ? ALL_KEYS : requests.keys()
      await this.#watch(keys, requests.oneIn(2) ? 0 : requests.revision(), ending.signal)
      await pause(this.#clock, RETRY_MS)
    }
  }

  async #watch(keys: Keys, start: number, signal: AbortSignal): Promise<void> {
    let noted: Watch | undefined
    let isOver = false
    const follow = async (store: KvStore) => {
      const deliveries = await watch(store, keys, start, signal)
      noted = { keys, start, begunAt: this.history.calls.length, deliveries: [], compacting: 0 }
      this.history.watches.push(noted)
      if (!isOver) this.#openWatches.add(noted) // a broker that stops may begin it after the call has ended
      for await (const delivery of deliveries) {
        noted.deliveries.push(delivery)
        noted.compacting = this.#compacting
        this.#see(delivery.revision)
      }
    }
    const { error } = await this.#access.call(follow, ['COMPACTED'])
    isOver = true
    if (noted) this.#openWatches.delete(noted)
    const next = Math.max(start, (noted?.deliveries.at(-1)?.revision ?? 0) + 1)
    if (error && next > this.#compacting) this.#fail(`a watch at ${next} was told that it is compacted`)
  }
}
