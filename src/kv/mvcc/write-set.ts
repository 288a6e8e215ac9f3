/**
 * The changes of one command, before they are written: its write set.
 *
 * Later operations of a transaction see what earlier ones have changed. All changes have the same revision.
 *
 * A small command can delete or replace any amount of data. So the machine takes its changes from here in
 * parts, and a draft remembers only the keys that it has put and the spans that it has deleted.
 */
import { successorOf } from '../../storage/engine/key-order.ts'
import { operationBytes } from '../../storage/engine/operation-sizes.ts'
import { BATCH_BYTES_MAX, type EngineOperation, NO_VALUE } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import { EventType, type KeyValue } from '../messages.ts'
import { eventKey, historyKey, type KvSpan, keyNameOf, latestKey, latestRange, leasedKey } from './keys.ts'
import { mergeByKey } from './merge-by-key.ts'
import { SpanSet, spanNamesOf } from './span-set.ts'
import { type ChunkOptions, countUpTo, encodeVersion, type KeyVersion, type MvccView } from './view.ts'

/** A change of one key, as watches see it. */
export interface KvEvent {
  readonly type: number
  /** The new version. A deleted key has only its name and the revision. */
  readonly kv: KeyValue
  readonly prevKv: KeyValue | undefined
}

const NO_RUNS: readonly number[] = []
const DELETED = Buffer.alloc(0)
/** A part has about this many changes, */
const PART_CHANGES = 500
/** or replaces values of about this size. */
const PART_BYTES = 2 << 20
/** Room in a batch of the engine for the state of the machine. */
const STATE_BYTES_MAX = 4 << 10

/** Throws if the engine could not write this many bytes together. */
export function requireBatchSize(bytes: number): void {
  if (bytes > BATCH_BYTES_MAX - STATE_BYTES_MAX) throw new KvError('CHANGE_TOO_LARGE')
}

export function deletedVersion(key: Buffer, modRevision: number): KeyValue {
  return { key, createRevision: 0, modRevision, version: 0, value: NO_VALUE, lease: 0n }
}

export class WriteSet implements MvccView {
  readonly #view: MvccView
  /** Revision of the changes. */
  readonly revision: number
  /** The owner of the versions that are put. */
  owner = ''
  operations: EngineOperation[] = []
  /** Size of the operations. */
  bytes = 0
  events: KvEvent[] = []
  /** Number of changes that are written already. They come before those in `events`. */
  firstChange: number
  /** Number of changes so far. An interrupted command begins again at 0, and skips what it has written. */
  changeCount = 0
  /** Size of the replaced values in `events`. */
  #replacedBytes = 0
  /** Whether an operation deletes a range, which commands that share a batch could not see. */
  #hasRun = false
  /** The keys that were put, and not deleted since. */
  readonly #puts = new Map<string, KeyVersion>()
  readonly #deleted = new SpanSet()

  /** The numbers of the changes, if other regions have changes of this revision too; see `DecisionShare`. */
  readonly #runs: readonly number[]

  /** `view` shows the state before the command. It may also show the parts that are taken from here. */
  constructor(view: MvccView, revision: number, writtenChanges = 0, runs: readonly number[] = NO_RUNS) {
    this.#runs = runs
    this.#view = view
    this.revision = revision
    this.firstChange = writtenChanges
  }

  get isEmpty(): boolean {
    return this.changeCount === 0
  }

  /** Whether there are enough changes for a part. */
  get hasPart(): boolean {
    return this.#hasRun || this.events.length >= PART_CHANGES || this.#replacedBytes >= PART_BYTES
  }

  /** Forgets the changes, because they are written. */
  dropPart(): void {
    this.firstChange = this.changeCount
    this.operations = []
    this.bytes = 0
    this.events = []
    this.#replacedBytes = 0
    this.#hasRun = false
  }

  get(key: Buffer): KeyVersion | undefined | Promise<KeyVersion | undefined> {
    if (this.isEmpty) return this.#view.get(key)
    const name = keyNameOf(key)
    return this.#puts.get(name) ?? (this.#deleted.has(name) ? undefined : this.#view.get(key))
  }

  scan(span: KvSpan, options: ChunkOptions = {}): AsyncIterable<readonly KeyVersion[]> {
    if (this.isEmpty) return this.#view.scan(span, options)
    const puts = this.#putsIn(span).sort()
    if (options.reverse) puts.reverse()
    const versions = puts.map(name => this.#puts.get(name)!)
    return mergeByKey(this.#unchangedIn(span, options), [versions], options.reverse)
  }

  count(span: KvSpan, max?: number): Promise<number> {
    return countUpTo(this.scan(span), max)
  }

  /** Puts a key. `previous` is what `get` returns for it. */
  put(key: Buffer, value: Buffer, lease: bigint, previous: KeyVersion | undefined): void {
    const version: KeyVersion = {
      key,
      createRevision: previous?.createRevision ?? this.revision,
      modRevision: this.revision,
      version: (previous?.version ?? 0) + 1,
      value,
      lease,
      change: this.#nextNumber,
      owner: this.owner,
    }
    this.#puts.set(keyNameOf(key), version)
    if (this.changeCount++ < this.firstChange) return
    this.#record({ type: EventType.PUT, kv: version, prevKv: previous }, version.change)
    this.#add({ type: 'put', key: latestKey(key), value: encodeVersion(version) })
    if (lease !== 0n && previous?.lease !== lease)
      this.#add({ type: 'put', key: leasedKey(lease, key), value: NO_VALUE })
  }

  /** Deletes a key that exists. Later operations see that after `hide`. */
  delete(previous: KeyVersion): void {
    if (this.#recordDeletion(previous)) this.#add({ type: 'delete', key: latestKey(previous.key) })
  }

  /** Like `delete`, for keys that a scan has found one after another. They must be written as a part. */
  deleteRun(versions: readonly KeyVersion[]): void {
    let first: KeyVersion | undefined
    for (const version of versions) if (this.#recordDeletion(version)) first ??= version
    if (!first) return
    const to = successorOf(versions.at(-1)!.key)
    this.#add({ type: 'deleteRange', ...latestRange({ from: first.key, to }) })
    this.#hasRun = true
  }

  /** Notes that all keys of a span are deleted. */
  hide(span: KvSpan): void {
    for (const name of this.#putsIn(span)) this.#puts.delete(name)
    this.#deleted.add(...spanNamesOf(span))
  }

  get #nextNumber(): number {
    const runs = this.#runs
    let left = this.changeCount
    for (let at = 0; at < runs.length; at += 2) {
      if (left < runs[at + 1]!) return runs[at]! + left
      left -= runs[at + 1]!
    }
    return left
  }

  /** Returns false if the change is written already. */
  #recordDeletion(previous: KeyVersion): boolean {
    const { key } = previous
    const place = { modRevision: this.revision, change: this.#nextNumber }
    if (this.changeCount++ < this.firstChange) return false
    const kv = deletedVersion(key, this.revision)
    // The deletion comes before the previous version in the engine, which adds ascending keys fastest.
    this.#add({ type: 'put', key: historyKey(key, place), value: DELETED })
    this.#record({ type: EventType.DELETE, kv, prevKv: previous }, place.change)
    return true
  }

  #putsIn(span: KvSpan): string[] {
    const [from, to] = spanNamesOf(span)
    return [...this.#puts.keys()].filter(name => name >= from && name < to)
  }

  async *#unchangedIn(span: KvSpan, options: ChunkOptions): AsyncIterable<readonly KeyVersion[]> {
    const isChanged = (name: string) => this.#puts.has(name) || this.#deleted.has(name)
    for await (const versions of this.#view.scan(span, options))
      yield versions.filter(({ key }) => !isChanged(keyNameOf(key)))
  }

  /** Keeps the change for watches, and the previous version for readers of older revisions. */
  #record(event: KvEvent & { readonly prevKv: KeyVersion | undefined }, change: number): void {
    const { type, kv, prevKv: previous } = event
    const { key, modRevision, lease } = kv
    this.events.push(event)
    const value = Buffer.allocUnsafe(1 + key.length)
    value[0] = type
    value.set(key, 1)
    this.#add({ type: 'put', key: eventKey({ modRevision, change }), value })
    if (!previous) return
    this.#replacedBytes += previous.value.length
    this.#add({ type: 'put', key: historyKey(key, previous), value: encodeVersion(previous) })
    if (previous.lease !== 0n && previous.lease !== lease)
      this.#add({ type: 'delete', key: leasedKey(previous.lease, key) })
  }

  #add(operation: EngineOperation): void {
    this.operations.push(operation)
    this.bytes += operationBytes(operation)
    requireBatchSize(this.bytes)
  }
}
