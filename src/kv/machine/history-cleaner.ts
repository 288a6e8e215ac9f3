/**
 * Removes what no revision needs any more after a compaction: replaced versions, and the list of changes.
 *
 * The cleaner goes through the changes in their order, and each removes the one version that it has replaced.
 * So the work is linear in the number of changes, and no entry is deleted twice. Each replica does this for
 * itself, a little in each turn of the event loop. If it is interrupted, the next compaction continues: the
 * changes that are left show what remains to be done.
 *
 * Invariant: the changes of the compacted revision stay, with the versions that they have made, because a
 * watch may begin there. Only what they have replaced goes.
 */
import { hasCode } from '../../base/disk.ts'
import { successorOf } from '../../storage/engine/key-order.ts'
import type { EngineOperation } from '../../storage/engine.ts'
import { EventType } from '../messages.ts'
import {
  type ChangeRevision,
  endOfRevision,
  eventKey,
  eventRange,
  historyKey,
  historyOf,
  justBefore,
  keyNameOf,
} from '../mvcc/keys.ts'
import { firstEntries, type ListedChange, listedChangeOf, versionAt } from './history.ts'
import type { KvMachine } from './kv-machine.ts'

/** Number of changes that are cleaned in one turn of the event loop, */
const CHUNK = 256
/** and the size of the values that are read in one turn. */
const TURN_BYTES = 1 << 20
/** Number of neighbouring entries from which on one range deletion is cheaper than single deletions. */
const RANGE_ENTRIES_MIN = 16

export class HistoryCleaner {
  readonly #machine: KvMachine
  readonly #pause: () => Promise<void>
  #running: Promise<void> | undefined
  #isClosed = false
  /** The store that `#cleanedRevision` is about; see `#store`. */
  #cleanedStore = ''
  /** The compacted revision whose cleaning has ended last. Its own changes are the first that are left. */
  #cleanedRevision = 0
  #readBytes = 0
  /** Grows whenever versions of keys are removed. */
  removals = 0

  /** `pause` resolves in the next turn of the event loop. */
  constructor(machine: KvMachine, pause = async () => {}) {
    this.#machine = machine
    this.#pause = pause
  }

  /** Resolves when all is removed that compactions have made unnecessary. Rejects if the engine fails. */
  run(): Promise<void> {
    this.#running ??= this.#clean()
    return this.#running
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#running?.catch(() => {})
  }

  /** Changes when the entries of another store come, which may have other changes with the same revisions. */
  get #store(): string {
    return `${this.#machine.replacements} ${this.#machine.restores} ${this.#machine.shard?.layout}`
  }

  async #clean(): Promise<void> {
    try {
      do await this.#cleanUpTo(this.#machine.compactedRevision)
      while (!this.#isClosed && !this.#isDone)
    } catch (error) {
      // If the disk is full, nothing was removed, and the store can go on.
      if (!hasCode(error, 'ENOSPC')) throw error
    } finally {
      this.#running = undefined
    }
  }

  get #isDone(): boolean {
    return this.#cleanedStore === this.#store && this.#cleanedRevision === this.#machine.compactedRevision
  }

  async #cleanUpTo(compactedRevision: number): Promise<void> {
    if (this.#isDone) return
    const { engine } = this.#machine
    const store = this.#store
    if (store !== this.#cleanedStore) this.#cleanedRevision = 0
    // A scan that began earlier would have to skip what is deleted.
    let { from, to } = eventRange(this.#cleanedRevision, compactedRevision + 1)
    while (!this.#isClosed) {
      const changes = (await firstEntries(engine, { from, to }, CHUNK)).map(listedChangeOf)
      const operations = await this.#removalsOf(changes, compactedRevision)
      if (store !== this.#store) return
      if (changes.length === 0) {
        this.#cleanedStore = store
        this.#cleanedRevision = compactedRevision
        return
      }
      if (operations.length > 0) await engine.write(operations)
      from = successorOf(eventKey(changes.at(-1)!))
      await this.#rest()
    }
  }

  async #removalsOf(changes: readonly ListedChange[], compactedRevision: number): Promise<EngineOperation[]> {
    const isForgotten = ({ modRevision }: ChangeRevision) => modRevision < compactedRevision
    const operations = deletionsOf(changes.filter(isForgotten).map(eventKey))
    for (const ofKey of Map.groupBy(changes, ({ key }) => keyNameOf(key)).values()) {
      const [first, last] = [ofKey[0]!, ofKey.at(-1)!]
      // The last version can still be read, unless it is the mark of a deletion.
      const gone = ofKey.filter(one => isForgotten(one) && (one !== last || one.type === EventType.DELETE))
      const engineKeys = gone.map(one => historyKey(one.key, one)).reverse()
      const replaced = await this.#findReplaced(first, compactedRevision)
      if (replaced) engineKeys.push(replaced)
      this.removals += engineKeys.length
      operations.push(...deletionsOf(engineKeys))
    }
    return operations
  }

  /**
   * Returns the engine key of the version that a change has replaced, if that can go. Avoids searches that
   * would find nothing, because they have to skip all versions of the key that were just deleted.
   */
  async #findReplaced(change: ListedChange, compactedRevision: number): Promise<Buffer | undefined> {
    const { engine } = this.#machine
    const { key, type, modRevision } = change
    const endBefore = endOfRevision(modRevision - 1)
    const range = historyOf(key, modRevision === compactedRevision ? endBefore : justBefore(change))
    if (modRevision === this.#cleanedRevision) {
      if (change.change === 0) return undefined
      range.to = historyKey(key, endBefore)
    } else if (type === EventType.PUT) {
      const version = await versionAt(engine, change)
      this.#readBytes += version?.value.length ?? 0
      if (this.#readBytes >= TURN_BYTES) await this.#rest()
      if (version?.version === 1) return undefined
    }
    return (await firstEntries(engine, range, 1, true))[0]?.key
  }

  #rest(): Promise<void> {
    this.#readBytes = 0
    return this.#pause()
  }
}

/** Returns operations that delete some entries. Their keys are in order, and no others are between them. */
function deletionsOf(engineKeys: readonly Buffer[]): EngineOperation[] {
  if (engineKeys.length < RANGE_ENTRIES_MIN) return engineKeys.map(key => ({ type: 'delete', key }))
  return [{ type: 'deleteRange', from: engineKeys[0]!, to: successorOf(engineKeys.at(-1)!) }]
}
