/** Where watches find past changes: in this broker's replica, or in the regions (`watch-lane`). */
import { KvHistory, type ListedChange } from '../machine/history.ts'
import type { ChangeRevision } from '../mvcc/keys.ts'
import type { KvEvent } from '../mvcc/write-set.ts'
import type { RegionReplica } from '../replica/region-replica.ts'

/** The changes of a store at one moment. `KvHistory` says more. */
export interface ChangeReader {
  findFirstRevision(): Promise<number>
  changes(from: ChangeRevision, lastRevision: number): AsyncIterable<readonly ListedChange[]>
  eventOf(change: ListedChange, needsPrevious: boolean): Promise<KvEvent> | KvEvent
  spend(work: number): Promise<void> | undefined
}

export interface OpenChanges {
  readonly history: ChangeReader
  /** The newest revision that can be read. */
  readonly revision: number
  release(): void
}

export interface ChangeSource {
  readonly revision: number
  /** Resolves after the broker has served others. */
  pause(): Promise<void>
  /** Waits until the changes can be read. Returns undefined if the watchers must find another source. */
  open(): Promise<OpenChanges | undefined>
}

export function changesOf(region: RegionReplica): ChangeSource {
  const { machine } = region
  return {
    get revision() {
      return machine.revision
    },
    pause: () => region.pause(),
    async open() {
      await machine.whenComplete()
      const snapshot = machine.snapshot()
      const release = () => snapshot.release()
      const state = await machine.stateOf(snapshot).catch(error => {
        release()
        throw error
      })
      if (!state.shard) return { history: new KvHistory(snapshot, state), revision: state.revision, release }
      release()
      return undefined
    },
  }
}
