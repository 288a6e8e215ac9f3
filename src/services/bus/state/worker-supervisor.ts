/**
 * Runs the workers of one partition of `__push_state` while this broker leads it. A worker is something with
 * a name that must run on one broker at a time, such as a subscription. So its failover is that of Raft:
 *
 *     lead ─► replay the log into stores ─► start a worker for each name ─► follow ─► stop them, forget all
 *
 * Invariants:
 * - A name exists while its store has an item.
 * - No worker runs in a partition with a record that this version cannot read. It would act on half a state.
 */

import { nextTurn, pause, type Timer, waitAtMost } from '../../../base/clock.ts'
import type { HealthCheck } from '../../../base/health-check.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { NotAppliedError } from '../../../protocol/call-error.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { isTransactionMarker, type LoggedRecord } from '../../../protocol/logged-entry.ts'
import type { StateMachine } from '../../../state-machines/internal-topic.ts'
import type { ReplicatedLog } from '../../../state-machines/replicated-log.ts'
import type { Bus } from '../core/context.ts'
import { parseStateKey, WorkerState } from './worker-state.ts'

const REPLAY_AGAIN_MS = 5_000
/** The time in which the workers can save their progress when the broker stops. */
const STOP_MS = 1_000

export interface BusWorker {
  /** Called once. The worker can still write if the broker stops, but not if another one leads. */
  stop(): Promise<void> | void
}

export interface WorkerKind<Kind extends BusWorker = BusWorker> {
  /** A part of each key, so it never changes. */
  readonly name: string
  /** Starts a worker. For a call to a name that does not exist, the store is empty. */
  start(bus: Bus, store: WorkerState): Kind
}

interface Entry {
  readonly kind: WorkerKind
  readonly store: WorkerState
  readonly changes: Semaphore
  worker?: BusWorker
  calls: number
}

/** One term in which this broker leads. */
interface Tenure {
  readonly term: number
  readonly entries: Map<string, Entry>
  /** Resolves when the workers run, or with the reason why they do not. */
  started?: Promise<string | undefined>
  nextReplay?: Timer
}

/** The owners of all partitions of which this broker has a replica. */
export class WorkerSupervisors {
  readonly #bus: Bus
  readonly #all = new Set<WorkerSupervisor>()

  constructor(bus: Bus) {
    this.#bus = bus
  }

  open(log: ReplicatedLog, kinds: readonly WorkerKind[]): WorkerSupervisor {
    const owner: WorkerSupervisor = new WorkerSupervisor(this.#bus, log, kinds, () => this.#all.delete(owner))
    this.#all.add(owner)
    return owner
  }

  /** Returns the workers of a kind that run on this broker. */
  workersOf<Kind extends BusWorker>(kind: WorkerKind<Kind>): Kind[] {
    return [...this.#all].flatMap(owner => owner.workersOf(kind))
  }

  health(): HealthCheck[] {
    const reason = [...this.#all].find(({ failure }) => failure)?.failure
    return reason ? [{ name: 'event bus', ok: true, reason }] : []
  }

  async close(): Promise<void> {
    await Promise.all([...this.#all].map(owner => owner.close()))
  }
}

export class WorkerSupervisor implements StateMachine {
  /** The reason why the workers do not run, although this broker leads. */
  failure: string | undefined
  readonly #bus: Bus
  readonly #log: ReplicatedLog
  readonly #kinds: readonly WorkerKind[]
  readonly #onClose: () => void
  #tenure: Tenure | undefined

  constructor(bus: Bus, log: ReplicatedLog, kinds: readonly WorkerKind[], onClose: () => void) {
    this.#bus = bus
    this.#log = log
    this.#kinds = kinds
    this.#onClose = onClose
  }

  lead(): void {
    this.follow()
    if (this.#bus.signal.aborted) return
    const tenure: Tenure = { term: this.#log.term, entries: new Map() }
    this.#tenure = tenure
    tenure.started = this.#start(tenure).catch(error => this.#fail(tenure, error))
  }

  follow(): void {
    void this.#stop()
  }

  async close(): Promise<void> {
    this.#onClose()
    await waitAtMost(this.#bus.host.clock, STOP_MS, this.#stop(), 'stop-workers')
  }

  workersOf<Kind extends BusWorker>(kind: WorkerKind<Kind>): Kind[] {
    const entries = [...(this.#tenure?.entries.values() ?? [])]
    return entries.flatMap(one =>
      one.kind === kind && one.worker && !one.store.isEmpty ? (one.worker as Kind) : [],
    )
  }

  /** Resolves when the workers run, and no other broker leads. Rejects with NOT_COORDINATOR otherwise. */
  async confirm(): Promise<void> {
    const tenure = this.#tenure
    const failure = await tenure?.started
    if (failure) throw new KafkaError('COORDINATOR_NOT_AVAILABLE', failure)
    const isConfirmed = tenure && (await this.#log.readIndex().catch(() => undefined)) !== undefined
    if (!isConfirmed || !this.#isIn(tenure)) throw new NotAppliedError()
  }

  /** Calls `use` with the worker of a name. The changes of one name run one after another. */
  async call<Kind extends BusWorker, Result>(
    kind: WorkerKind<Kind>,
    name: string,
    isChange: boolean,
    use: (worker: Kind) => Promise<Result>,
  ): Promise<Result> {
    const tenure = this.#tenure
    await this.confirm()
    if (!tenure || !this.#isIn(tenure)) throw new NotAppliedError()
    const entry = this.#entryOf(tenure, kind, name)
    entry.worker ??= kind.start(this.#bus, entry.store)
    const run = async () => {
      if (!this.#isIn(tenure)) throw new NotAppliedError()
      return use(entry.worker as Kind)
    }
    entry.calls++
    try {
      return await (isChange ? entry.changes.run(run) : run())
    } finally {
      const isUnused = --entry.calls === 0 && entry.store.isEmpty
      if (isUnused && tenure.entries.delete(`${kind.name}/${name}`)) await entry.worker.stop()
    }
  }

  #isIn(tenure: Tenure): boolean {
    return this.#tenure === tenure && this.#log.isLeading && this.#log.term === tenure.term
  }

  async #start(tenure: Tenure): Promise<undefined> {
    const { clock, backgroundWork } = this.#bus.host
    const end = await this.#log.readIndex()
    while (this.#log.committedEnd < end && this.#isIn(tenure)) await pause(clock, 20, 'await-commit')
    for await (const { entries } of this.#log.read(0)) {
      if (!this.#isIn(tenure)) return
      for (const entry of entries) if (!isTransactionMarker(entry)) this.#apply(tenure, entry)
      await nextTurn(clock)
    }
    for (const [key, entry] of tenure.entries) {
      if (!this.#isIn(tenure)) return
      if (entry.store.isEmpty) tenure.entries.delete(key)
      else entry.worker = entry.kind.start(this.#bus, entry.store)
      await backgroundWork.pause()
    }
  }

  #apply(tenure: Tenure, { key, value, offset }: LoggedRecord): void {
    const parts = parseStateKey(key)
    const kind = this.#kinds.find(({ name }) => name === parts?.kind)
    if (!parts || !kind)
      throw new Error(`the record at offset ${offset} requires a newer version of Loggerhead`)
    this.#entryOf(tenure, kind, parts.name).store.apply(parts.item, value, offset)
  }

  #entryOf({ entries, term }: Tenure, kind: WorkerKind, name: string): Entry {
    return entries.getOrInsertComputed(`${kind.name}/${name}`, () => ({
      kind,
      store: new WorkerState(kind.name, name, this.#log, term),
      changes: new Semaphore(1),
      calls: 0,
    }))
  }

  #fail(tenure: Tenure, error: unknown): string | undefined {
    if (!this.#isIn(tenure)) return undefined
    const { clock, logger } = this.#bus.host
    this.failure =
      'a partition of __push_state cannot be read, so its subscriptions and mirrors are stalled: ' +
      `${String(error)}`
    logger.limited(
      'push-state',
      { event: 'push-state-unreadable', error: String(error) },
      this.failure,
      'error',
    )
    tenure.nextReplay = clock.after(REPLAY_AGAIN_MS, () => this.lead(), 'replay-again')
    return this.failure
  }

  async #stop(): Promise<void> {
    const entries = [...(this.#tenure?.entries.values() ?? [])]
    this.#tenure?.nextReplay?.cancel()
    this.#tenure?.entries.clear()
    this.#tenure = undefined
    this.failure = undefined
    await Promise.allSettled(entries.map(async ({ worker }) => worker?.stop()))
  }
}
