/**
 * Puts the changes of a snapshot into the store, with the revisions that they had.
 *
 * A snapshot takes many commands, in the order of the revisions. Each names the revision that the one before
 * it has left, so the restore fails if somebody else writes meanwhile. All watches end, because the revisions
 * that they know may mean something else afterwards.
 */
import { jumpFrom } from '../../base/counter-jump.ts'
import {
  bool,
  type DecodedMessage,
  int64,
  message,
  repeated,
} from '../../protocol/protobuf/protobuf-message.ts'
import { operationBytes } from '../../storage/engine/operation-sizes.ts'
import { type EngineOperation, NO_VALUE } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import { EventType } from '../messages.ts'
import { EVERYTHING, eventKey, eventRange, historyKey, latestKey, leasedKey } from '../mvcc/keys.ts'
import { checkKeys } from '../mvcc/range.ts'
import {
  type EngineReader,
  encodeVersion,
  type KeyVersion,
  LatestView,
  lookupCostOf,
  OwnedKeyValue,
} from '../mvcc/view.ts'
import { requireBatchSize } from '../mvcc/write-set.ts'

/** A change of a key. If the key was deleted, `kv` has only its name and the revision. */
export const RestoredChange = { kv: message(1, OwnedKeyValue), change: int64(2), isDeletion: bool(3) }

export const RestoreCommand = {
  /** Revision that the store must have, unless `replaces` is set. */
  after: int64(1),
  /** Revision of the store after the command. */
  revision: int64(2),
  compactedRevision: int64(3),
  changes: repeated(message(4, RestoredChange)),
  /** Whether to remove everything first. */
  replaces: bool(5),
}
type RestoreCommand = DecodedMessage<typeof RestoreCommand>

const NUMBER_MAX = 2 ** 32 - 1
/** A store with a higher revision could not have many more. */
const REVISION_MAX = 2 ** 52

const REVISIONS_PER_SECOND = 100_000

/**
 * Returns the command that skips the revisions which a store may have had after the revision `after`. They
 * count as compacted, so that a client with one of them reads everything again. `etcdutl snapshot restore`
 * does the same with `--bump-revision` and `--mark-compacted`.
 */
export function bumpRevision(after: number, wallMs: number): RestoreCommand {
  const revision = jumpFrom(after, wallMs, REVISIONS_PER_SECOND)
  return { after, revision, compactedRevision: revision, changes: [], replaces: false }
}

/** Returns the size of a part of a snapshot. Throws if the machine could not apply it. */
export function checkRestore({ revision, compactedRevision, changes }: RestoreCommand): number {
  const isBetween = (value: number, min: number, max: number) => value >= min && value <= max
  let bytes = 0
  let isValid = isBetween(revision, 1, REVISION_MAX) && isBetween(compactedRevision, 0, revision)
  for (const { kv, change } of changes) {
    isValid &&= kv !== undefined && isBetween(kv.modRevision, 1, revision) && isBetween(change, 0, NUMBER_MAX)
    isValid &&= [kv!.createRevision, kv!.version].every(one => isBetween(one, 0, REVISION_MAX))
    if (!isValid) break
    checkKeys({ key: kv!.key })
    bytes += kv!.key.length + kv!.value.length
  }
  if (!isValid) throw new KvError('INVALID_CHANGE')
  return bytes
}

/** Returns what a restore writes to the engine. */
export async function operationsOf(
  restore: RestoreCommand,
  engine: EngineReader,
): Promise<readonly EngineOperation[]> {
  return operationsOfChanges(
    restore.changes,
    await findFirstListed(restore, engine),
    engine,
    restore.replaces,
  )
}

/** Returns what writes changes with their revisions. Those before `firstListed` leave no history. */
export async function operationsOfChanges(
  changes: RestoreCommand['changes'],
  firstListed: number,
  engine: EngineReader,
  replaces = false,
): Promise<readonly EngineOperation[]> {
  const view = new LatestView(engine)
  const operations: EngineOperation[] = replaces ? [EVERYTHING] : []
  /** The keys that this command has changed, as latin1 strings; undefined if a key was deleted. */
  const changed = new Map<string, KeyVersion | undefined>()
  let keptBytes = 0
  for (const { kv, change, isDeletion } of changes) {
    const version = { ...kv!, change }
    const { key, modRevision, lease } = version
    const name = key.toString('latin1')
    const previous = changed.has(name) || replaces ? changed.get(name) : await view.get(key)
    await engine.pause?.(lookupCostOf(previous))
    changed.set(name, isDeletion ? undefined : version)
    if (previous && previous.lease !== 0n)
      operations.push({ type: 'delete', key: leasedKey(previous.lease, key) })
    if (isDeletion) operations.push({ type: 'delete', key: latestKey(key) })
    else operations.push({ type: 'put', key: latestKey(key), value: encodeVersion(version) })
    if (!isDeletion && lease !== 0n)
      operations.push({ type: 'put', key: leasedKey(lease, key), value: NO_VALUE })
    if (modRevision < firstListed) continue
    const type = isDeletion ? EventType.DELETE : EventType.PUT
    const event = Buffer.concat([Buffer.of(type), key])
    operations.push({ type: 'put', key: eventKey(version), value: event })
    if (previous) {
      operations.push({ type: 'put', key: historyKey(key, previous), value: encodeVersion(previous) })
      keptBytes += operationBytes(operations.at(-1)!)
      requireBatchSize(keptBytes)
    }
    if (isDeletion) operations.push({ type: 'put', key: historyKey(key, version), value: NO_VALUE })
  }
  return operations
}

/**
 * Returns the first revision whose changes come into the list of changes. A snapshot of an older version, or
 * of an older etcd, lacks the deletions of its compacted revision. So that revision is left out, and no watch
 * can begin there. But if the store was compacted between two parts of it, its list must be completed.
 */
async function findFirstListed(restore: RestoreCommand, engine: EngineReader): Promise<number> {
  const { replaces, compactedRevision, changes } = restore
  if (replaces || changes[0]?.kv?.modRevision !== compactedRevision) return compactedRevision + 1
  const scan = engine.scan(eventRange(compactedRevision, compactedRevision + 1))
  const listed = await scan.take(1)
  scan.close()
  return listed.length > 0 ? compactedRevision : compactedRevision + 1
}
