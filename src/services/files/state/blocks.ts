/**
 * Reads, writes and frees the bytes of files. They are in the blocks of a blob, whose id is never used again.
 *
 * Invariants:
 * - A blob has bytes after the end of its file only while it has a sweep. The file does not grow until then.
 * - No command visits more than some hundred blocks, whatever the size of the file.
 */
import type { BlobQueryView, BlobTransaction } from '../../../blob-log/blob-log.ts'
import { letterRange, putJson, readJson } from '../../../blob-log/records.ts'
import { blocksOf } from '../../exports/blocks.ts'
import { type FileCall, Inodes, modify, requireSpace } from './inodes.ts'
import { FILE_BLOCK_BYTES, FILE_BYTES_MAX, FILE_READ_BYTES_MAX, FILE_WRITE_BYTES_MAX, fail } from './model.ts'
import { dropPrivileges, READ, requireFileAccess, WRITE } from './permissions.ts'
import {
  fileAttributesOf,
  fileBlockOf,
  fileKeyOf,
  type Inode,
  lastNumberOf,
  NUMBER_MAX,
  usedBytesOf,
} from './records.ts'

/** A call frees this many blocks by their numbers. More need a scan, which could wait for the index. */
const DIRECT_BLOCKS_MAX = 64
const SWEEP_BLOCKS = 512

/** The blocks of a blob from `next` on must go. */
type Sweep = Record<'inode' | 'next', number>

export async function read(
  call: FileCall<BlobQueryView>,
  input: Record<'inode' | 'offset' | 'length', number> & { into?: Buffer | undefined },
) {
  const { offset } = input
  const file = await call.inodes.require(input.inode)
  requireFileAccess(call.user, file, READ)
  const length = Math.max(0, Math.min(input.length, FILE_READ_BYTES_MAX, file.size - offset))
  const [first, end] = blocksOf(offset, length, FILE_BLOCK_BYTES)
  const data =
    length === 0
      ? Buffer.alloc(0)
      : await call.view.readBlocks({
          first: fileKeyOf('d', file.reference, first),
          last: fileKeyOf('d', file.reference, end - 1),
          placeOf: (bytes, keyAt) => fileBlockOf(bytes, keyAt) * FILE_BLOCK_BYTES - offset,
          length,
          into: input.into,
        })
  return { attributes: fileAttributesOf(file), isEnd: offset + data.length >= file.size, data }
}

/** Writes all of `data`, or nothing. */
export async function write(
  call: FileCall,
  input: { inode: number; offset: number; data: Buffer },
): Promise<void> {
  const { view } = call
  const { offset, data } = input
  const file = await call.inodes.require(input.inode)
  requireFileAccess(call.user, file, WRITE)
  if (data.length > FILE_WRITE_BYTES_MAX) fail('INVAL')
  if (data.length === 0) return
  await prepareSize(call, file, offset + data.length)
  const usedBytes = usedBytesOf(file)
  const [first, end] = blocksOf(offset, data.length, FILE_BLOCK_BYTES)
  for (let block = first; block < end; block++) {
    const key = fileKeyOf('d', file.reference, block)
    const at = block * FILE_BLOCK_BYTES - offset
    const oldBytes = Math.min(FILE_BLOCK_BYTES, file.size - block * FILE_BLOCK_BYTES)
    const exists = oldBytes > 0 && (await view.has(key))
    let bytes = data.subarray(Math.max(0, at), at + FILE_BLOCK_BYTES)
    if (at < 0 || (exists && bytes.length < oldBytes)) {
      const old = exists ? (await view.get(key))! : Buffer.alloc(0)
      const merged = Buffer.concat([old], Math.max(old.length, Math.max(0, -at) + bytes.length))
      bytes.copy(merged, Math.max(0, -at))
      bytes = merged
    }
    view.put(key, bytes)
    if (!exists) file.count++
  }
  file.size = Math.max(file.size, offset + data.length)
  await requireSpace(call, usedBytesOf(file) - usedBytes)
  file.detail = undefined
  if (call.user.uid !== 0) dropPrivileges(file)
  modify(call, file)
}

/** Sets the size of a file. It must be the first change of its call. */
export async function resize(call: FileCall, file: Inode, size: number): Promise<void> {
  const { view } = call
  await prepareSize(call, file, size)
  if (size < file.size) {
    await freeBlocks(view, file, Math.ceil(size / FILE_BLOCK_BYTES))
    const [key, keptBytes] = [
      fileKeyOf('d', file.reference, Math.floor(size / FILE_BLOCK_BYTES)),
      size % FILE_BLOCK_BYTES,
    ]
    const last = keptBytes > 0 ? await view.get(key) : undefined
    if (last && last.length > keptBytes) view.put(key, last.subarray(0, keptBytes))
    // With another blob, the file need not wait for the sweep.
    if (size === 0) Object.assign(file, { reference: view.offset, count: 0 })
  }
  file.size = size
}

/** Deletes the blocks of a file from `first` on, or leaves that to a sweep. */
export async function freeBlocks(transaction: BlobTransaction, file: Inode, first: number): Promise<void> {
  const end = Math.ceil(file.size / FILE_BLOCK_BYTES)
  if (file.count > 0 && end - first > DIRECT_BLOCKS_MAX)
    return putJson(transaction, fileKeyOf('g', file.reference), { inode: file.number, next: first })
  for (let block = first; block < end && file.count > 0; block++) {
    const key = fileKeyOf('d', file.reference, block)
    if (!(await transaction.has(key))) continue
    transaction.delete(key)
    file.count--
  }
}

/** Takes one bounded step of some sweep, if there is one. */
export async function sweep(transaction: BlobTransaction, _: object): Promise<{ isDone: boolean }> {
  const [first] = await transaction.scan(letterRange('g'), 1)
  if (!first) return { isDone: true }
  const inodes = new Inodes(transaction)
  await sweepBlob(transaction, inodes, lastNumberOf(first.key))
  await inodes.save(transaction)
  return { isDone: false }
}

/** Takes one step in the sweep of a blob. Returns whether the blob has no sweep any more. */
async function sweepBlob(transaction: BlobTransaction, inodes: Inodes, blob: number): Promise<boolean> {
  const key = fileKeyOf('g', blob)
  const progress = await readJson<Sweep>(transaction, key)
  if (!progress) return true
  const range = { from: fileKeyOf('d', blob, progress.next), to: fileKeyOf('d', blob, NUMBER_MAX) }
  const blocks = await transaction.scan(range, SWEEP_BLOCKS)
  for (const block of blocks) transaction.delete(block.key)
  const file = await inodes.find(progress.inode)
  if (file?.reference === blob) file.count -= blocks.length
  if (blocks.length < SWEEP_BLOCKS) transaction.delete(key)
  else putJson(transaction, key, { ...progress, next: lastNumberOf(blocks.at(-1)!.key) + 1 })
  return blocks.length < SWEEP_BLOCKS
}

/** Fails unless a file may reach a size. The call helps with the file's sweep, and waits for no other. */
async function prepareSize({ view, inodes }: FileCall, file: Inode, size: number): Promise<void> {
  if (size > FILE_BYTES_MAX) fail('FBIG')
  if (size > file.size && !(await sweepBlob(view, inodes, file.reference))) fail('SWEEPING')
}
