/**
 * Takes snapshots, deletes them and rolls back to them. Each of these changes only a few small records. The
 * sweep then visits all blocks, and removes the versions that nobody sees any more.
 *
 * Invariant: a generation stays hidden until a whole pass of the sweep has run after its rollback.
 */
import type { BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { letterRange, parseJsonValue, putJson, readJson } from '../../../blob-log/records.ts'
import { evict, hasLease } from './attachment.ts'
import { failVolume, putHeader, requireHeader, VOLUME_BLOCK_BYTES, type VolumeHeader } from './header.ts'
import { neededOf, readBlockPage } from './versions.ts'

/** A read finds up to this many versions of each block. */
const SNAPSHOTS_MAX = 100
const SWEEP = Buffer.from('g')

export interface VolumeSnapshot extends Record<'generation' | 'size' | 'createdMs', number> {
  readonly name: string
}

/** A pass of the sweep. */
interface Pass {
  readonly next: number
  /** The generation of the volume when the pass began. */
  readonly generation: number
  /** Whether more has become needless since then, so that another pass must follow. */
  readonly isOutdated?: boolean
}

type Named = Pick<VolumeSnapshot, 'name'>

const snapshotKey = (name: string) => Buffer.from(`s${name}`)

export async function snapshot(transaction: BlobTransaction, { name }: Named): Promise<VolumeSnapshot> {
  const header = await requireHeader(transaction)
  const { generation, size, snapshots } = header
  if (await transaction.has(snapshotKey(name)))
    failVolume('AlreadyExists', `the snapshot ${name} already exists`)
  if (snapshots.length >= SNAPSHOTS_MAX)
    failVolume('Invalid', `a volume is limited to ${SNAPSHOTS_MAX} snapshots: delete one first`)
  const taken = { name, generation, size, createdMs: transaction.nowMs }
  putJson(transaction, snapshotKey(name), taken)
  putHeader(transaction, { ...header, generation: generation + 1, snapshots: [...snapshots, generation] })
  return taken
}

export async function deleteSnapshot(transaction: BlobTransaction, { name }: Named): Promise<void> {
  const header = await requireHeader(transaction)
  const { generation } = await requireSnapshot(transaction, name)
  transaction.delete(snapshotKey(name))
  await change(transaction, { ...header, snapshots: header.snapshots.filter(one => one !== generation) })
}

/** Returns the names of the later snapshots, which it deletes. The volume keeps its size. */
export async function rollback(
  transaction: BlobTransaction,
  { name }: Named,
): Promise<{ deleted: string[] }> {
  const header = await requireHeader(transaction)
  const { generation } = await requireSnapshot(transaction, name)
  if (hasLease(transaction, header.attachment))
    failVolume(
      'InUse',
      `${header.attachment.holder} holds the volume: disconnect it, or wait until its lease expires`,
    )
  const later = (await listSnapshots(transaction)).filter(one => one.generation > generation)
  for (const one of later) transaction.delete(snapshotKey(one.name))
  await change(transaction, {
    ...(await evict(transaction, header)),
    generation: header.generation + 1,
    snapshots: header.snapshots.filter(one => one <= generation),
    hidden: [...header.hidden.filter(([first]) => first < generation), [generation + 1, header.generation]],
  })
  return { deleted: later.map(one => one.name) }
}

/** Takes one bounded step of the sweep. */
export async function sweep(transaction: BlobTransaction, _: object): Promise<{ isDone: boolean }> {
  const pass = await readJson<Pass>(transaction, SWEEP)
  if (!pass) return { isDone: true }
  const header = await requireHeader(transaction)
  const end = Math.ceil(header.size / VOLUME_BLOCK_BYTES)
  const page = await readBlockPage(transaction, pass.next, end)
  for (const versions of page.blocks.values()) {
    const needed = neededOf(versions, header)
    for (const version of versions) if (!needed.includes(version)) transaction.delete(version.key)
  }
  if (page.end < end) {
    putJson(transaction, SWEEP, { ...pass, next: page.end })
    return { isDone: false }
  }
  putHeader(transaction, { ...header, hidden: header.hidden.filter(([, last]) => last >= pass.generation) })
  if (pass.isOutdated) putJson(transaction, SWEEP, { next: 0, generation: header.generation })
  else transaction.delete(SWEEP)
  return { isDone: !pass.isOutdated }
}

export function isSweeping(view: BlobView): Promise<boolean> {
  return view.has(SWEEP)
}

/** Returns the snapshots, the oldest first. */
export async function listSnapshots(view: BlobView): Promise<VolumeSnapshot[]> {
  const entries = await view.scan(letterRange('s'), SNAPSHOTS_MAX)
  return entries
    .map(({ value }) => parseJsonValue<VolumeSnapshot>(value))
    .sort((a, b) => a.generation - b.generation)
}

export async function requireSnapshot(view: BlobView, name: string): Promise<VolumeSnapshot> {
  const found = await readJson<VolumeSnapshot>(view, snapshotKey(name))
  return found ?? failVolume('NoSuchSnapshot', `there is no snapshot ${name}`)
}

/** Stores a header with which some versions are needless, and asks for a sweep. */
async function change(transaction: BlobTransaction, header: VolumeHeader): Promise<void> {
  const pass = await readJson<Pass>(transaction, SWEEP)
  putHeader(transaction, header)
  putJson(
    transaction,
    SWEEP,
    pass ? { ...pass, isOutdated: true } : { next: 0, generation: header.generation },
  )
}
