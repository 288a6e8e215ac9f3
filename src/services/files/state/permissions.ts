/** Decides what a user may do with an inode. Where POSIX leaves a choice, the rules are those of Linux. */
import { FileType, fail, type NewFileAttributes, type PosixUser } from './model.ts'
import type { Inode } from './records.ts'

export const [READ, WRITE, EXECUTE] = [4, 2, 1]
export const SET_GID = 0o2000
const SET_UID = 0o4000
const STICKY = 0o1000
const GROUP_EXECUTE = 0o010

export function isDirectory(inode: Inode): boolean {
  return inode.type === FileType.DIRECTORY
}

/** Returns whether a user has all of some rights. */
export function hasPermission(user: PosixUser, inode: Inode, rights: number): boolean {
  if (user.uid === 0) return !(rights & EXECUTE) || isDirectory(inode) || (inode.mode & 0o111) !== 0
  const shift = user.uid === inode.uid ? 6 : isMember(user, inode.gid) ? 3 : 0
  return ((inode.mode >> shift) & rights) === rights
}

export function requirePermission(user: PosixUser, inode: Inode, rights: number): void {
  if (!hasPermission(user, inode, rights)) fail('ACCES')
}

/**
 * Fails unless a user may read or write the bytes of a file. The server sees no `open`. So the owner always
 * may, because a file can lose its bits while it is open. A client must also read a program to run it.
 */
export function requireFileAccess(user: PosixUser, file: Inode, right: number): void {
  if (file.type !== FileType.FILE) fail(isDirectory(file) ? 'ISDIR' : 'INVAL')
  if (user.uid !== file.uid && !(right === READ && hasPermission(user, file, EXECUTE)))
    requirePermission(user, file, right)
}

/** Fails unless a user may take a name of an inode out of a directory. */
export function requireRemovable(user: PosixUser, directory: Inode, inode: Inode): void {
  requirePermission(user, directory, WRITE)
  if (directory.mode & STICKY && !owns(user, directory) && !owns(user, inode)) fail('PERM')
}

/** Fails unless a user may set these attributes. */
export function requireSettable(user: PosixUser, inode: Inode, attributes: NewFileAttributes): void {
  const { mode, uid, gid, size, atime, mtime } = attributes
  if (size !== undefined) requireFileAccess(user, inode, WRITE)
  if (user.uid === 0) return
  if (user.uid === inode.uid) {
    if (uid !== undefined && uid !== inode.uid) fail('PERM')
    if (gid !== undefined && gid !== inode.gid && !isMember(user, gid)) fail('PERM')
  } else {
    if ((mode ?? uid ?? gid) !== undefined || Array.isArray(atime) || Array.isArray(mtime)) fail('PERM')
    if (atime || mtime) requirePermission(user, inode, WRITE)
  }
}

/** Returns the mode that an inode gets if a user asks for one. Only members hand out a group's rights. */
export function allowedMode(user: PosixUser, { gid }: Pick<Inode, 'gid'>, mode: number): number {
  return mode & 0o7777 & (user.uid === 0 || isMember(user, gid) ? ~0 : ~SET_GID)
}

/** Ends the right of a program to run as its owner or its group. */
export function dropPrivileges(inode: Inode): void {
  inode.mode &= ~(SET_UID | (inode.mode & GROUP_EXECUTE ? SET_GID : 0))
}

/** Returns the bits of ACCESS: READ 1, LOOKUP 2, MODIFY 4, EXTEND 8, DELETE 16, EXECUTE 32. */
export function accessOf(user: PosixUser, inode: Inode, isReadOnly: boolean): number {
  const bits = (rights: number, granted: number) => (hasPermission(user, inode, rights) ? granted : 0)
  if (isDirectory(inode))
    return bits(READ, 1) | bits(EXECUTE, 2) | bits(WRITE | EXECUTE, isReadOnly ? 0 : 4 | 8 | 16)
  // The bytes for a device or a pipe never reach the file system.
  return (
    bits(READ, 1) | bits(EXECUTE, 32) | bits(WRITE, isReadOnly && inode.type === FileType.FILE ? 0 : 4 | 8)
  )
}

function owns(user: PosixUser, inode: Inode): boolean {
  return user.uid === 0 || user.uid === inode.uid
}

function isMember(user: PosixUser, gid: number): boolean {
  return user.gid === gid || user.groups.includes(gid)
}
