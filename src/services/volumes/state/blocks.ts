/**
 * Reads and writes the bytes of a volume.
 *
 * Invariants:
 * - A block changes as a whole, and only with the present epoch.
 * - A write removes the versions of its blocks that nobody sees any more. A block of zeros has no data.
 */
import type { BlobQueryView, BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { blocksOf } from '../../exports/blocks.ts'
import { failVolume, requireHeader, requireRule, VOLUME_BLOCK_BYTES, type VolumeHeader } from './header.ts'
import {
  type BlockVersion,
  blockKey,
  blockOfKey,
  findVisible,
  neededOf,
  readBlockPage,
  readVersions,
  visibleBlockFinder,
} from './versions.ts'

/** The most that one command writes, because a read may need the whole batch of its block. */
export const VOLUME_WRITE_BYTES_MAX = 64 << 10
/** The most that one query reads. */
export const VOLUME_READ_BYTES_MAX = 1 << 20

/** The records that one query for extents visits. */
const EXTENT_RECORDS = 512

const ZEROS = Buffer.alloc(VOLUME_BLOCK_BYTES)
const NO_DATA = Buffer.alloc(0)

/** Bytes of the volume, or of the snapshot with a generation, for the client with an address. */
export interface VolumeRange extends Record<'offset' | 'length', number> {
  readonly address: string
  readonly snapshot?: number | undefined
}

interface Writer {
  readonly address: string
  readonly epoch: number
}

/** Writes at any offset. Parts of blocks are merged with the bytes that are there. */
export async function write(
  transaction: BlobTransaction,
  { offset, data, ...writer }: Writer & { offset: number; data: Buffer },
): Promise<void> {
  const header = await requireWriter(transaction, writer, offset + data.length)
  const { generation } = header
  const [first, end] = blocksOf(offset, data.length, VOLUME_BLOCK_BYTES)
  // Before the first snapshot, a block has one possible key. So a write needs no scan.
  const known = generation > 0 ? await readVersions(transaction, first, end) : undefined
  let hasData = false
  for (let block = first; block < end; block++) {
    const versions = known
      ? (known.get(block) ?? [])
      : [{ key: blockKey(block, 0), generation, isZero: false }]
    const at = block * VOLUME_BLOCK_BYTES - offset
    let bytes = data.subarray(Math.max(0, at), at + VOLUME_BLOCK_BYTES)
    if (bytes.length < VOLUME_BLOCK_BYTES) {
      const key = findVisible(versions, header, generation)
      const merged = Buffer.from((key && (await transaction.get(key))) ?? ZEROS)
      merged.set(bytes, Math.max(0, -at))
      bytes = merged
    }
    if (bytes.equals(ZEROS)) {
      if (known || (await transaction.has(versions[0]!.key))) replace(transaction, header, block, versions)
    } else {
      replace(transaction, header, block, versions, bytes)
      hasData = true
    }
  }
  if (hasData && !transaction.hasRoom) failVolume('NoSpace', 'the disk of the broker is full')
}

/** Turns whole blocks into zeros, in one bounded step. Returns the block at which the next step begins. */
export async function trim(
  transaction: BlobTransaction,
  { first, end, ...writer }: Writer & { first: number; end: number },
): Promise<{ next: number }> {
  const header = await requireWriter(transaction, writer, end * VOLUME_BLOCK_BYTES)
  const page = await readBlockPage(transaction, first, end)
  for (const [block, versions] of page.blocks) replace(transaction, header, block, versions)
  return { next: page.end }
}

export async function read(
  view: BlobQueryView,
  range: VolumeRange & { into?: Buffer | undefined },
): Promise<{ data: Buffer }> {
  const { offset, length } = range
  const { header, viewer } = await requireReader(view, range)
  const [first, end] = blocksOf(offset, length, VOLUME_BLOCK_BYTES)
  const findBlock = visibleBlockFinder(header, viewer)
  const placeOf = (bytes: Buffer, keyAt: number) => {
    const block = findBlock(bytes, keyAt)
    return block === undefined ? undefined : block * VOLUME_BLOCK_BYTES - offset
  }
  const last = blockKey(Math.max(first, end - 1), 0)
  return {
    data: await view.readBlocks({ first: blockKey(first, viewer), last, placeOf, length, into: range.into }),
  }
}

/** Returns where a range has data, as lengths in bytes. They begin at its offset, and may end before it. */
export async function extents(
  view: BlobQueryView,
  range: VolumeRange,
): Promise<{ length: number; hasData: boolean }[]> {
  const { header, viewer } = await requireReader(view, range)
  const [first, end] = blocksOf(range.offset, range.length, VOLUME_BLOCK_BYTES)
  const found: { length: number; hasData: boolean }[] = []
  let at = range.offset
  const extendTo = (block: number, hasData: boolean) => {
    const length = Math.min(block * VOLUME_BLOCK_BYTES, range.offset + range.length) - at
    if (length <= 0) return
    const last = found.at(-1)
    if (last?.hasData === hasData) last.length += length
    else found.push({ length, hasData })
    at += length
  }
  const findBlock = visibleBlockFinder(header, viewer)
  const add = (bytes: Buffer, keyAt: number, valueBytes: number) => {
    const block = findBlock(bytes, keyAt)
    extendTo(block ?? blockOfKey(bytes, keyAt), false)
    if (block !== undefined) extendTo(block + 1, valueBytes > 0)
  }
  const keys = { from: blockKey(first, viewer), to: blockKey(end) }
  // The rolled-back versions of the first block alone can fill a page.
  for (let limit = EXTENT_RECORDS; found.length === 0 && first < end; limit *= 2)
    if ((await view.visitKeys(keys, limit, add)) < limit) extendTo(end, false)
  return found
}

/** Sets a block to `data` or to zeros, and removes the versions that this makes needless. */
function replace(
  transaction: BlobTransaction,
  header: VolumeHeader,
  block: number,
  versions: readonly BlockVersion[],
  data?: Buffer,
): void {
  const { generation } = header
  const older = versions.filter(version => version.generation < generation)
  const newest = { key: blockKey(block, generation), generation, isZero: !data }
  const needed = neededOf([newest, ...older], header)
  const isStored = needed[0] === newest
  for (const version of isStored ? older : versions)
    if (!needed.includes(version)) transaction.delete(version.key)
  if (isStored) transaction.put(newest.key, data ?? NO_DATA)
}

async function requireWriter(
  view: BlobView,
  { address, epoch }: Writer,
  endBytes: number,
): Promise<VolumeHeader> {
  const header = await requireHeader(view)
  requireRule(header, address, true)
  if (epoch !== header.epoch) failVolume('StaleEpoch', 'the volume was opened or attached again')
  if (endBytes > header.size) failVolume('NoSpace', 'the write extends beyond the end of the volume')
  return header
}

async function requireReader(view: BlobView, { address, snapshot }: VolumeRange) {
  const header = await requireHeader(view)
  requireRule(header, address)
  if (snapshot !== undefined && !header.snapshots.includes(snapshot))
    failVolume('NoSuchSnapshot', 'the snapshot has been deleted')
  return { header, viewer: snapshot ?? header.generation }
}
