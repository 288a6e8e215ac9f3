/** Reads and sets the attributes of inodes. */
import type { BlobView } from '../../../blob-log/blob-log.ts'
import { resize } from './blocks.ts'
import { type FileCall, touch } from './inodes.ts'
import { type FileTime, FileType, fail, type NewFileAttributes } from './model.ts'
import { accessOf, allowedMode, dropPrivileges, isDirectory, requireSettable } from './permissions.ts'
import { fileAttributesOf, type Inode, readUsage } from './records.ts'

type Target = { readonly inode: number }

export async function stat({ inodes }: FileCall<BlobView>, { inode }: Target) {
  return { attributes: fileAttributesOf(await inodes.require(inode)) }
}

/** Returns all bits of ACCESS that the caller has. */
export async function access({ inodes, user, isReadOnly }: FileCall<BlobView>, input: Target) {
  const inode = await inodes.require(input.inode)
  return { attributes: fileAttributesOf(inode), access: accessOf(user, inode, isReadOnly) }
}

export async function readLink({ inodes }: FileCall<BlobView>, input: Target) {
  const link = await inodes.require(input.inode)
  if (link.type !== FileType.SYMLINK) fail('INVAL')
  return { attributes: fileAttributesOf(link), target: link.detail as string }
}

export async function statFileSystem(call: FileCall<BlobView>, input: Target) {
  return {
    ...(await stat(call, input)),
    ...(await readUsage(call.view)),
    quotaBytes: call.quotaBytes,
  }
}

/** With a `guard`, the call fails unless that is the inode's `ctime`. */
export async function setAttributes(
  call: FileCall,
  { attributes, guard, ...input }: Target & { attributes: NewFileAttributes; guard?: FileTime | undefined },
): Promise<void> {
  const { user } = call
  const { mode, uid, gid, size, atime, mtime } = attributes
  const inode = await call.inodes.require(input.inode)
  if (guard && (guard[0] !== inode.ctime[0] || guard[1] !== inode.ctime[1])) fail('NOT_SYNC')
  requireSettable(user, inode, attributes)
  if (size !== undefined) await resize(call, inode, size)
  if (size !== undefined && user.uid !== 0) dropPrivileges(inode)
  inode.uid = uid ?? inode.uid
  inode.gid = gid ?? inode.gid
  if (mode !== undefined && inode.type !== FileType.SYMLINK) inode.mode = allowedMode(user, inode, mode)
  if ((uid ?? gid) !== undefined && !isDirectory(inode)) dropPrivileges(inode)
  if ((mode ?? uid ?? gid ?? size ?? atime ?? mtime) === undefined) return
  if (inode.type === FileType.FILE) inode.detail = undefined
  touch(call, inode)
  setTimes(inode, { atime, mtime: mtime ?? (size === undefined ? undefined : 'now') })
}

/** Sets the times that a client has named. "Now" is the inode's `ctime`. */
export function setTimes(inode: Inode, times: NewFileAttributes): void {
  for (const name of ['atime', 'mtime'] as const) {
    const time = times[name]
    if (time && time !== 'now' && time[1] > 999_999_999) fail('INVAL')
    if (time) inode[name] = time === 'now' ? inode.ctime : time
  }
}
