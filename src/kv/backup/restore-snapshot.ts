/** Writes a snapshot into the store, in as many commands as it takes. */
import { assert } from '../../base/assert.ts'
import type { Clock } from '../../base/clock.ts'
import type { SavedAccess } from '../access/saved-access.ts'
import type { NewKvCommand } from '../machine/command.ts'
import { FIRST_REVISION } from '../machine/machine-state.ts'
import { bumpRevision } from '../machine/restore.ts'
import type { StoredChange } from './etcd-entries.ts'
import type { SnapshotReader } from './snapshot-reader.ts'

/** A command has changes of about this size, or a single one. */
const COMMAND_BYTES = 256 << 10
/** Number of changes that a broker can apply without letting others wait for long. */
const CHANGES_MAX = 1_000
const LEASES_AT_ONCE = 256

export interface KvRestoreOptions {
  /** Writes a command to the log of the store. */
  readonly propose: (command: NewKvCommand) => Promise<unknown>
  /** Restores users and roles. Required if the snapshot has them, and called before any key is written. */
  readonly protect?: (access: SavedAccess) => Promise<void>
  /** Whether to remove what the store has. Otherwise it must be empty. */
  readonly replaces: boolean
  /** If set, the revision jumps to the value of this clock at the end; see `bumpRevision`. */
  readonly bumpsBy?: Clock | undefined
  /** Called after each command with the revision that is restored. */
  readonly onProgress?: (revision: number) => void
}

/**
 * Keys, values, leases, revisions and the history are as in the snapshot afterwards. Each lease begins its
 * full time again. If this fails halfway, the store has a part of the snapshot. Resolves with the revision of
 * the store.
 */
export async function restoreSnapshot(
  snapshot: SnapshotReader,
  { propose, protect, replaces, bumpsBy, onProgress }: KvRestoreOptions,
): Promise<number> {
  const { leases, access } = snapshot
  if (access) {
    assert(protect !== undefined, 'protected keys must not be restored into an open store')
    // A store that refuses the keys must not lock out its clients.
    if (!replaces) await propose({ restore: { after: FIRST_REVISION, revision: FIRST_REVISION } })
    await protect(access)
  }
  let after = FIRST_REVISION
  let isFirst = true
  const restore = async (changes: readonly StoredChange[], revision: number) => {
    // No store is compacted beyond its revision, not even between two parts.
    const compactedRevision = Math.min(snapshot.compactedRevision, revision)
    await propose({
      restore: { replaces: replaces && isFirst, after, revision, compactedRevision, changes },
    })
    isFirst = false
    after = revision
    onProgress?.(revision)
  }
  let waiting: StoredChange[] = []
  let bytes = 0
  for await (const changes of snapshot.changes()) {
    for (const change of changes) {
      const size = change.kv.key.length + change.kv.value.length
      if (waiting.length > 0 && (bytes + size > COMMAND_BYTES || waiting.length >= CHANGES_MAX)) {
        await restore(waiting, waiting.at(-1)!.modRevision)
        waiting = []
        bytes = 0
      }
      waiting.push(change)
      bytes += size
    }
  }
  // The newest change may have been compacted, so the revision is not always that of the last one.
  await restore(waiting, snapshot.revision)
  const bump = bumpsBy && bumpRevision(snapshot.revision, bumpsBy.wall())
  if (bump) await propose({ restore: bump })
  // The leases come last, so that none ends, and deletes keys, during the restore.
  for (let from = 0; from < leases.length; from += LEASES_AT_ONCE)
    await Promise.all(leases.slice(from, from + LEASES_AT_ONCE).map(lease => propose({ grant: lease })))
  return (bump ?? snapshot).revision
}
