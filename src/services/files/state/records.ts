/**
 * The records of a file system. docs/formats/file-system.md has their values. Numbers have six bytes.
 *
 *     h                     the header: address list and quota
 *     u                     the bytes and inodes in use
 *     i inode               an inode
 *     n directory name      an entry of a directory, by its name
 *     l directory cookie    the same entry, in the order of a listing
 *     d blob block          data: up to 32 KiB. Missing bytes and missing blocks are zeros
 *     g blob                the progress of a sweep
 *     r call                the answer to a call that must not run twice
 */
import type { BlobView } from '../../../blob-log/blob-log.ts'
import { parseJsonValue, readJson } from '../../../blob-log/records.ts'
import type { StoredRule } from '../../exports/rules.ts'
import { type DeviceNumber, FILE_BLOCK_BYTES, type FileAttributes, type FileTime, FileType } from './model.ts'

export const NUMBER_MAX = 2 ** 48 - 1
export const FILE_SYSTEM_HEADER = Buffer.from('h')
export const USAGE = Buffer.from('u')

export interface FileSystemHeader {
  readonly rules: readonly StoredRule[]
  readonly quotaBytes?: number | undefined
}

export type FileSystemUsage = Record<'bytes' | 'inodes', number>

/** A command changes its inodes in place. One without links is deleted. */
export interface Inode
  extends Record<'mode' | 'links' | 'uid' | 'gid' | 'size', number>,
    Record<'atime' | 'mtime' | 'ctime', FileTime> {
  readonly number: number
  readonly type: FileType
  /** The blob of a file, or the parent of a directory. */
  reference: number
  /** The number of a file's data records, or of a directory's entries. */
  count: number
  /** The last cookie that a directory has used. */
  cookie: number
  /** The target of a link, the numbers of a device, or the verifier of an exclusive creation. */
  detail?: string | DeviceNumber | undefined
}

export function fileKeyOf(letter: 'i' | 'n' | 'l' | 'd' | 'g', ...numbers: number[]): Buffer {
  const key = Buffer.allocUnsafe(1 + 6 * numbers.length)
  key[0] = letter.charCodeAt(0)
  for (let index = 0; index < numbers.length; index++) key.writeUIntBE(numbers[index]!, 1 + 6 * index, 6)
  return key
}

/** Returns the number of the block whose key begins at a position. */
export function fileBlockOf(bytes: Buffer, keyAt: number): number {
  return bytes.readUIntBE(keyAt + 7, 6)
}

/** Returns the last number in a key. */
export function lastNumberOf(key: Buffer): number {
  return key.readUIntBE(key.length - 6, 6)
}

export async function readUsage(view: BlobView): Promise<FileSystemUsage> {
  return (await readJson<FileSystemUsage>(view, USAGE)) ?? { bytes: 0, inodes: 0 }
}

/** Returns an array without the names of the fields, because each call writes an inode or two. */
export function encodeInode(inode: Inode): Buffer {
  const { type, mode, links, uid, gid, size, atime, mtime, ctime, reference, count, cookie, detail } = inode
  const fields = [type, mode, links, uid, gid, size, atime, mtime, ctime, reference, count, cookie]
  return Buffer.from(JSON.stringify(detail === undefined ? fields : [...fields, detail]))
}

export function decodeInode(number: number, value: Buffer): Inode {
  const [type, mode, links, uid, gid, size, atime, mtime, ctime, reference, count, cookie, detail] =
    parseJsonValue<
      [FileType, ...Five, FileTime, FileTime, FileTime, number, number, number, Inode['detail']]
    >(value)
  return { number, type, mode, links, uid, gid, size, atime, mtime, ctime, reference, count, cookie, detail }
}

type Five = [number, number, number, number, number]

/** Returns the bytes that count against the quota. Holes of whole blocks do not. */
export function usedBytesOf({ type, size, count }: Inode): number {
  return type === FileType.FILE ? Math.min(size, count * FILE_BLOCK_BYTES) : 0
}

export function fileAttributesOf(inode: Inode): FileAttributes {
  const { number, type, mode, links, uid, gid, size, atime, mtime, ctime, detail } = inode
  const device = typeof detail === 'object' ? detail : undefined
  const usedBytes = usedBytesOf(inode)
  return { inode: number, type, mode, links, uid, gid, size, usedBytes, device, atime, mtime, ctime }
}
