/**
 * Runs one mirror, until its owner stops it.
 *
 *                     ┌─ no checkpoint ─► copy ◄─ the history is gone ─┐
 *     open the target ┤                    ▼                           │
 *            ▲        └─ a checkpoint ─► follow ───────────────────────┤
 *            └─────────── back-off ◄── abort ◄── any other error ──────┘
 *
 * Invariants:
 * - A transaction has whole revisions. The copy is one transaction.
 * - The creator's rights are checked after each read of the store. Even aborted records can be read.
 */

import { backoffMs } from '../../../base/backoff.ts'
import { waitAtMost } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import { isKvError, KvError } from '../../../kv/errors.ts'
import { EventType } from '../../../kv/messages.ts'
import type { KvEvent } from '../../../kv/mvcc/write-set.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import { StoredChanges } from '../../../kv/server/stored-changes.ts'
import type { Watcher } from '../../../kv/server/watcher.ts'
import { KV_TOPIC } from '../../../protocol/internal/topic-names.ts'
import { apiFailureOf } from '../../api/failure.ts'
import type { Bus } from '../core/context.ts'
import { copyPrefix, type PrefixCopyOptions } from './copy.ts'
import { type MirrorDefinition, type MirrorStatus, spanOfMirror } from './definition.ts'
import { MirrorTarget } from './mirror-target.ts'
import { requireMirrorRights } from './rights.ts'

/** The time after which a mirror without changes commits how far the store has come. */
const ROUND_MS = 5_000
const BACKOFF = { minMs: 100, maxMs: 30_000 }

/** What one attempt has opened. */
type Attempt = Pick<PrefixCopyOptions, 'store' | 'target' | 'check'>

export class Mirror {
  readonly definition: MirrorDefinition
  /** The revision from which it needs the history. Until it has read its checkpoint, that may be any. */
  heldRevision = 0
  readonly #bus: Bus
  readonly #stop = new AbortController()
  readonly #ended: Promise<void>
  #phase: MirrorStatus['state'] = 'starting'
  /** The last error since the last commit. */
  #reason: string | undefined
  #store: KvStore | undefined
  #revision = 0
  /** The store's timeline from which the records in the topic come. */
  #timeline = ''
  /** The watcher, while the topic has all changes that it has reported. */
  #idle: Watcher | undefined
  #retries = 0
  #wake = () => {}

  constructor(bus: Bus, definition: MirrorDefinition) {
    this.definition = definition
    this.#bus = bus
    this.#ended = this.#run()
  }

  get status(): MirrorStatus {
    const isCurrent = this.#idle && !this.#idle.hasNews(Infinity)
    const revision = isCurrent ? this.#idle!.knownRevision : this.#revision
    const lag = Math.max(0, (this.#store?.revision ?? 0) - revision)
    const reason = this.#reason
    return reason ? { state: 'failing', reason, revision, lag } : { state: this.#phase, revision, lag }
  }

  /** Resolves when the mirror has ended its transaction. */
  stop(): Promise<void> {
    this.#stop.abort()
    this.#wake()
    return this.#ended
  }

  async #run(): Promise<void> {
    const { host } = this.#bus
    const { name } = this.definition
    while (!this.#stop.signal.aborted) {
      try {
        await this.#attempt()
      } catch (error) {
        if (this.#stop.signal.aborted || this.#bus.signal.aborted) return
        const { message } = apiFailureOf(error, host)
        this.#reason = message
        const fields = { event: 'mirror-failed', mirror: name, error: message }
        host.logger.limited(
          `mirror ${name}`,
          fields,
          `the mirror ${name} has failed and will retry: ${message}`,
        )
        await this.#sleep(backoffMs(this.#retries++, BACKOFF))
      }
    }
  }

  /** Ends only with an error. */
  async #attempt(): Promise<void> {
    const { host, signal } = this.#bus
    const kv = await host.unchecked.kv()
    const check = () => {
      this.#stop.signal.throwIfAborted()
      requireMirrorRights(this.definition, host.auth, kv.authorizer)
    }
    check()
    const { store } = await kv.open()
    this.#store = store
    const client = await host.topics.client(this.definition.creator)
    // A broker that stops does not wait for retries. The next owner aborts the transaction.
    const close = () => void client.close()
    const stopListening = onAbort(signal, close)
    let target: MirrorTarget | undefined
    try {
      check()
      target = await MirrorTarget.open(
        client,
        this.definition,
        host.settings.value('transaction.max.timeout.ms'),
      )
      this.#revision = this.heldRevision = target.revision
      await store.whenCurrent()
      this.#timeline = target.timeline ?? this.#timelineOf(store)
      const attempt = { store, target, check }
      if (target.revision === 0 || target.revision > store.revision) await this.#copy(attempt)
      for (;;) {
        await this.#follow(attempt).catch(error => {
          if (!isKvError(error, 'COMPACTED')) throw error
        })
        await target.abort()
        await this.#copy(attempt)
      }
    } finally {
      await target?.abort().catch(() => {}) // the next `open` aborts it
      stopListening()
      await client.close()
    }
  }

  async #copy(attempt: Attempt): Promise<void> {
    const { store, target } = attempt
    const { logger, backgroundWork: budget } = this.#bus.host
    const { name } = this.definition
    const fields = { event: 'mirror-copied-again', mirror: name, revision: target.revision }
    const warn = (reason: string) =>
      logger.warn(fields, `${reason}: the mirror ${name} is copying all keys again`)
    if (target.revision > 0) warn(`the store has lost the changes after revision ${target.revision}`)
    this.#phase = 'copying'
    await store.whenCurrent()
    const { revision } = store
    this.heldRevision = revision
    this.#timeline = this.#timelineOf(store)
    const span = spanOfMirror(this.definition)
    const hadRecords = await copyPrefix({ ...attempt, span, revision, budget, signal: this.#stop.signal })
    if (hadRecords && target.revision === 0)
      warn('an earlier copy has no checkpoint, so changes may be missing')
    await this.#commit(attempt, revision)
  }

  /** Ends only with an error. */
  async #follow(attempt: Attempt): Promise<void> {
    const { store, target, check } = attempt
    const { clock, settings } = this.#bus.host
    const span = spanOfMirror(this.definition)
    // A restore ends only the watches that are open.
    if (this.#timeline !== this.#timelineOf(store)) throw new KvError('COMPACTED')
    const options = { span, startRevision: target.revision + 1, isWanted: () => true }
    const watcher = store.watches.open(options, () => this.#wake())
    // An unused transactional id expires, and the next change would then fail once.
    const refreshMs = settings.value('transactional.id.expiration.ms') / 4
    this.#phase = 'following'
    try {
      for (let committedMs = -Infinity; ; watcher.done()) {
        const revision = await this.#writeNext(attempt, watcher)
        check()
        if (revision === target.revision && clock.mono() - committedMs < refreshMs) continue
        await this.#commit(attempt, revision)
        committedMs = clock.mono()
      }
    } finally {
      this.#idle = undefined
      watcher.close()
    }
  }

  /** Waits for changes, for one round at most, and writes them. Returns the revision that they reach. */
  async #writeNext(attempt: Attempt, watcher: Watcher): Promise<number> {
    const { store, target } = attempt
    this.#idle = watcher
    if (!watcher.hasNews(Infinity)) await this.#sleep(ROUND_MS)
    this.#stop.signal.throwIfAborted()
    if (!watcher.hasNews(Infinity)) await Promise.all([target.verify(), store.watches.advance([watcher])])
    if (!watcher.hasNews(Infinity)) return watcher.knownRevision
    this.#idle = undefined
    const changes = await watcher.take()
    if (changes instanceof StoredChanges)
      for await (const events of changes.parts(false)) await this.#write(attempt, events)
    else if (changes) await this.#write(attempt, changes.events)
    return changes?.revision ?? target.revision
  }

  async #write({ target, check }: Attempt, events: readonly KvEvent[]): Promise<void> {
    check()
    for (const { type, kv } of events) {
      await (type === EventType.DELETE ? target.delete(kv.key, kv.modRevision) : target.put(kv))
      await this.#bus.host.backgroundWork.pause()
    }
  }

  async #commit({ target, check }: Attempt, revision: number): Promise<void> {
    check()
    await target.commit(revision, this.#timeline)
    this.#revision = this.heldRevision = revision
    this.#retries = 0
    this.#reason = undefined
  }

  /** Within one timeline, a revision always means the same. A restore or a new store begins another one. */
  #timelineOf({ region }: KvStore): string {
    return [this.#bus.host.unchecked.findTopic(KV_TOPIC)?.topicId, region.machine.restores].join()
  }

  async #sleep(ms: number): Promise<void> {
    if (this.#stop.signal.aborted) return
    const woken = new Promise<void>(resolve => (this.#wake = resolve))
    await waitAtMost(this.#bus.host.clock, ms, woken, 'mirror')
  }
}
