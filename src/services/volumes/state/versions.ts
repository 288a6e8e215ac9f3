/**
 * Finds the versions of blocks. A block has at most one record for each generation. A reader sees the newest
 * one that is not above its own generation, and was not rolled back. A block without any has only zeros.
 */
import type { BlobView } from '../../../blob-log/blob-log.ts'
import { successorOf } from '../../../storage/engine/key-order.ts'
import type { VolumeHeader } from './header.ts'

const LETTER = 'd'.charCodeAt(0)
const GENERATION_MAX = 2 ** 32 - 1
/** The records in a page of the index. It bounds the work of a step in a trim or a sweep. */
const PAGE_RECORDS = 512

export interface BlockVersion {
  readonly key: Buffer
  readonly generation: number
  readonly isZero: boolean
}

/** The blocks with records, from some block up to `end`. The newest version of each is the first. */
export interface BlockPage {
  readonly blocks: ReadonlyMap<number, readonly BlockVersion[]>
  readonly end: number
}

export function blockKey(block: number, generation = GENERATION_MAX): Buffer {
  const key = Buffer.allocUnsafe(10)
  key[0] = LETTER
  key.writeUIntBE(block, 1, 5)
  key.writeUInt32BE(GENERATION_MAX - generation, 6)
  return key
}

export function blockOfKey(bytes: Buffer, keyAt: number): number {
  return bytes[keyAt + 1]! * 2 ** 32 + bytes.readUInt32BE(keyAt + 2)
}

/** Returns the first blocks of a range, each with all its versions. */
export async function readBlockPage(view: BlobView, first: number, end: number): Promise<BlockPage> {
  const blocks = new Map<number, BlockVersion[]>()
  for (let from = blockKey(first), last = first; ;) {
    const entries = await view.scan({ from, to: blockKey(end) }, PAGE_RECORDS)
    for (const { key, valueBytes } of entries) {
      last = blockOfKey(key, 0)
      if (!blocks.has(last)) blocks.set(last, [])
      blocks.get(last)!.push({ key, generation: GENERATION_MAX - key.readUInt32BE(6), isZero: !valueBytes })
    }
    if (entries.length < PAGE_RECORDS) return { blocks, end }
    // The last block may have more versions.
    if (blocks.size > 1 && blocks.delete(last)) return { blocks, end: last }
    from = successorOf(entries.at(-1)!.key)
  }
}

/** Returns the blocks of a short range that have records. */
export async function readVersions(view: BlobView, first: number, end: number): Promise<BlockPage['blocks']> {
  const page = await readBlockPage(view, first, end)
  return page.end === end
    ? page.blocks
    : new Map([...page.blocks, ...(await readVersions(view, page.end, end))])
}

/** Returns the key of the data that a generation sees, unless it sees zeros. */
export function findVisible(
  versions: readonly BlockVersion[],
  header: VolumeHeader,
  viewer: number,
): Buffer | undefined {
  const version = versions.find(({ generation }) => generation <= viewer && !isHidden(header, generation))
  return version?.isZero === false ? version.key : undefined
}

/**
 * Returns a function that gets the keys of versions in order. For the version of a block that `viewer`
 * sees, it returns the number of the block, and otherwise undefined.
 */
export function visibleBlockFinder(header: VolumeHeader, viewer: number) {
  let last = -1
  return (bytes: Buffer, keyAt: number): number | undefined => {
    const block = blockOfKey(bytes, keyAt)
    const generation = ~bytes.readInt32BE(keyAt + 6) >>> 0
    if (block === last || generation > viewer || (header.hidden.length > 0 && isHidden(header, generation)))
      return undefined
    last = block
    return block
  }
}

/** Returns the versions that the volume or a snapshot needs. The others can go. */
export function neededOf(versions: readonly BlockVersion[], header: VolumeHeader): BlockVersion[] {
  const needed: BlockVersion[] = []
  let newer = Infinity
  for (const version of versions) {
    const { generation } = version
    if (isHidden(header, generation)) continue
    if (newer === Infinity || header.snapshots.some(one => one >= generation && one < newer))
      needed.push(version)
    newer = generation
  }
  while (needed.at(-1)?.isZero) needed.pop()
  return needed
}

function isHidden({ hidden }: VolumeHeader, generation: number): boolean {
  return hidden.some(([first, last]) => generation >= first && generation <= last)
}
