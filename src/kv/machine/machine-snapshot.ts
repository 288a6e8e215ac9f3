/**
 * All entries of a machine at one moment, for a reader that goes on while later commands are applied.
 *
 * A snapshot may be released while its reader still runs, for example because the client has gone. The next
 * read then throws.
 */
import { isPromise } from '../../base/built-ins.ts'
import { CorruptionError } from '../../base/disk.ts'
import type { EngineRange, EngineScan, EngineSnapshot, ScanOptions } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import type { EngineReader } from '../mvcc/view.ts'

/** The machine, as its snapshots use it. */
export interface SnapshotOwner {
  readonly isClosed: boolean
  readonly readScheduler: { visit(entries: number): Promise<void> | undefined }
  readonly counter: { readonly generation: number }
  onDamage(error: CorruptionError): void
}

export class MachineSnapshot implements EngineReader {
  readonly #snapshot: EngineSnapshot
  readonly #owner: SnapshotOwner
  /** The generation of the `SpanKeyCounter` to which the entries belong. */
  readonly generation: number
  /** The reader, and the lookups that wait for the disk. */
  #users = 1
  #isReleased = false

  constructor(snapshot: EngineSnapshot, owner: SnapshotOwner) {
    this.#snapshot = snapshot
    this.#owner = owner
    this.generation = owner.counter.generation
  }

  get(key: Buffer): Buffer | undefined | Promise<Buffer | undefined> {
    const found = this.#read(() => this.#snapshot.get(key))
    if (!isPromise(found)) return found
    this.#users++
    return found.finally(() => this.#leave())
  }

  scan(range: EngineRange, options?: ScanOptions): Pick<EngineScan, 'take' | 'close'> {
    const scan = this.#read(() => this.#snapshot.scan(range, options))
    return { take: max => this.#read(() => scan.take(max)), close: () => scan.close() }
  }

  pause(entries: number): Promise<void> | undefined {
    return this.#owner.readScheduler.visit(entries)
  }

  /** May be called more than once. */
  release(): void {
    if (!this.#isReleased) this.#leave()
    this.#isReleased = true
  }

  #leave(): void {
    if (--this.#users === 0) this.#snapshot.release()
  }

  #read<T>(read: () => T): T {
    if (this.#isReleased || this.#owner.isClosed) throw new KvError('STOPPED')
    try {
      const result = read()
      return isPromise(result) ? (result.catch(error => this.#fail(error)) as T) : result
    } catch (error) {
      this.#fail(error)
    }
  }

  #fail(error: unknown): never {
    if (error instanceof CorruptionError) this.#owner.onDamage(error)
    throw error
  }
}
