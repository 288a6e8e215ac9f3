/**
 * Holds the inodes that one command or query uses. A command changes them in place, and then saves them.
 *
 * Invariants:
 * - A command has one object for each inode, even if it reaches the inode by two names.
 * - The record of the usage is the sum of all inodes, because only `save` writes either.
 * - `ctime` grows with each change, whatever the clock says.
 */
import type { BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { putJson } from '../../../blob-log/records.ts'
import { type AttributeChange, type FileTime, FileType, fail, type PosixUser } from './model.ts'
import {
  decodeInode,
  encodeInode,
  fileAttributesOf,
  fileKeyOf,
  type Inode,
  NUMBER_MAX,
  readUsage,
  USAGE,
  usedBytesOf,
} from './records.ts'

/** The cookies 1 and 2 are those of "." and "..". */
export const DOT_COOKIES = 2
/** Some programs take a directory of size 0 for an empty one. */
const DIRECTORY_BYTES = 4_096

export class Inodes {
  readonly #view: BlobView
  readonly #loaded = new Map<number, { inode: Inode; value?: Buffer; before?: Inode }>()

  constructor(view: BlobView) {
    this.#view = view
  }

  async find(number: number): Promise<Inode | undefined> {
    // The number comes from a handle, which a client can forge.
    if (!this.#loaded.has(number) && number >= 0 && number <= NUMBER_MAX) {
      const value = await this.#view.get(fileKeyOf('i', number))
      const before = value && decodeInode(number, value)
      if (before) this.#loaded.set(number, { inode: { ...before }, value, before })
    }
    return this.#loaded.get(number)?.inode
  }

  async require(number: number): Promise<Inode> {
    return (await this.find(number)) ?? fail('STALE')
  }

  /** Adds an empty inode with one name. */
  add(fields: Pick<Inode, 'number' | 'type' | 'mode' | 'uid' | 'gid' | 'reference'>, nowMs: number): Inode {
    const now = timeOf(nowMs)
    const shape =
      fields.type === FileType.DIRECTORY
        ? { links: 2, size: DIRECTORY_BYTES, cookie: DOT_COOKIES }
        : { links: 1, size: 0, cookie: 0 }
    const inode = { ...fields, ...shape, count: 0, atime: now, mtime: now, ctime: now }
    this.#loaded.set(inode.number, { inode })
    return inode
  }

  /** Returns how an inode has changed. Unless the command `isSaved`, it has not. */
  changeOf(number: number | undefined, isSaved: boolean): AttributeChange {
    const { inode, before } = this.#loaded.get(number ?? -1) ?? {}
    const after = isSaved ? inode : before
    return { before: before && fileAttributesOf(before), after: after && fileAttributesOf(after) }
  }

  /** Writes the inodes that have changed, and the usage. */
  async save(transaction: BlobTransaction): Promise<void> {
    let [bytes, inodes] = [0, 0]
    for (const [number, { inode, value, before }] of this.#loaded) {
      const encoded = inode.links > 0 ? encodeInode(inode) : undefined
      if (!encoded) transaction.delete(fileKeyOf('i', number))
      else if (!value?.equals(encoded)) transaction.put(fileKeyOf('i', number), encoded)
      bytes += (encoded ? usedBytesOf(inode) : 0) - (before ? usedBytesOf(before) : 0)
      inodes += (encoded ? 1 : 0) - (before ? 1 : 0)
    }
    if (bytes === 0 && inodes === 0) return
    const usage = await readUsage(transaction)
    putJson(transaction, USAGE, { bytes: usage.bytes + bytes, inodes: usage.inodes + inodes })
  }
}

/** One call of a client that the address list has let in. */
export interface FileCall<Source extends BlobView = BlobTransaction> {
  readonly view: Source
  readonly inodes: Inodes
  /** The caller, after a root that is not trusted has become nobody. */
  readonly user: PosixUser
  readonly isReadOnly: boolean
  readonly quotaBytes: number | undefined
}

/** Notes that the attributes of an inode have changed. */
export function touch({ view }: FileCall, inode: Inode): void {
  const now = timeOf(view.nowMs)
  const [seconds, nanoseconds] = inode.ctime
  if (now[0] > seconds || (now[0] === seconds && now[1] > nanoseconds)) inode.ctime = now
  else inode.ctime = nanoseconds < 999_999_999 ? [seconds, nanoseconds + 1] : [seconds + 1, 0]
}

/** Notes that the contents of an inode have changed. */
export function modify(call: FileCall, inode: Inode): void {
  touch(call, inode)
  inode.mtime = inode.ctime
}

/** Fails unless the disks have room, and the quota allows some more bytes. */
export async function requireSpace({ view, quotaBytes }: FileCall, bytes: number): Promise<void> {
  if (!view.hasRoom) fail('NOSPC')
  if (bytes > 0 && quotaBytes !== undefined && (await readUsage(view)).bytes + bytes > quotaBytes)
    fail('DQUOT')
}

function timeOf(ms: number): FileTime {
  return [Math.floor(ms / 1_000), Math.floor(ms % 1_000) * 1_000_000]
}
