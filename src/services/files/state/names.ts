/**
 * Creates, links, renames and removes files of all types.
 *
 * Invariants:
 * - The directories are a tree. Every other inode has as many links as names, and goes with the last one.
 * - An inode's number is the offset of the batch that has created it. So none is used twice.
 */
import { setAttributes, setTimes } from './attributes.ts'
import { freeBlocks, resize } from './blocks.ts'
import { addEntry, type DirectorySlot, deleteEntry, findSlot, isDots } from './directories.ts'
import { type FileCall, requireSpace, touch } from './inodes.ts'
import {
  type DeviceNumber,
  FileType,
  fail,
  LINKS_MAX,
  type NameInDirectory,
  type NewFileAttributes,
  ROOT_INODE,
  TARGET_BYTES_MAX,
} from './model.ts'
import {
  allowedMode,
  isDirectory,
  requirePermission,
  requireRemovable,
  SET_GID,
  WRITE,
} from './permissions.ts'
import type { Inode } from './records.ts'

/** A directory cannot move to a place with more ancestors, because the search for a cycle visits them all. */
const DEPTH_MAX = 1_000

/** The input of CREATE, MKDIR, SYMLINK and MKNOD. */
export interface FileCreation extends NameInDirectory {
  readonly type: FileType
  readonly attributes?: NewFileAttributes | undefined
  /** Whether a file that exists is taken, as for UNCHECKED. Of the attributes, it gets only the size. */
  readonly isUnchecked?: boolean | undefined
  /** The verifier of EXCLUSIVE. A file that was created with it is taken, until it is changed. */
  readonly verifier?: string | undefined
  readonly target?: string | undefined
  readonly device?: DeviceNumber | undefined
}

/** Returns the number of the inode. */
export async function create(call: FileCall, creation: FileCreation): Promise<number> {
  const { type, attributes = {}, verifier, target = '' } = creation
  const slot = await findSlot(call, creation)
  if (slot.inode) {
    const { number, detail } = slot.inode
    const isTaken = creation.isUnchecked || (verifier !== undefined && detail === verifier)
    if (!isTaken || slot.inode.type !== FileType.FILE) fail('EXIST')
    await setAttributes(call, { inode: number, attributes: { size: attributes.size } })
    return number
  }
  requirePermission(call.user, slot.directory, WRITE)
  const isDevice = type === FileType.BLOCK || type === FileType.CHARACTER
  if (isDevice && call.user.uid !== 0) fail('PERM')
  if (target.length > TARGET_BYTES_MAX) fail('NAMETOOLONG')
  if (type === FileType.SYMLINK && (target === '' || target.includes('\0'))) fail('INVAL')
  await requireSpace(call, 1)
  const inode = addInode(call, slot.directory, type, attributes)
  if (type === FileType.SYMLINK) Object.assign(inode, { mode: 0o777, size: target.length, detail: target })
  if (isDevice) inode.detail = creation.device ?? [0, 0]
  if (type === FileType.FILE) {
    await resize(call, inode, attributes.size ?? 0)
    inode.detail = verifier
  }
  setTimes(inode, attributes)
  addEntry(call, slot, inode)
  return inode.number
}

export async function link(call: FileCall, input: NameInDirectory & { inode: number }): Promise<void> {
  const inode = await call.inodes.require(input.inode)
  const slot = await findSlot(call, input)
  if (slot.inode) fail('EXIST')
  requirePermission(call.user, slot.directory, WRITE)
  if (isDirectory(inode)) fail('PERM')
  if (inode.links >= LINKS_MAX) fail('MLINK')
  await requireSpace(call, 1)
  inode.links++
  touch(call, inode)
  addEntry(call, slot, inode)
}

/** Serves REMOVE, and RMDIR if `isDirectory` is set. */
export async function remove(
  call: FileCall,
  input: NameInDirectory & { isDirectory?: boolean },
): Promise<void> {
  const slot = await findSlot(call, input)
  if (isDots(slot.name)) fail(!input.isDirectory ? 'ISDIR' : slot.name === '.' ? 'INVAL' : 'NOTEMPTY')
  await unlink(call, slot, requireUnlinkable(call, slot, input.isDirectory ?? false))
}

export async function rename(
  call: FileCall,
  input: NameInDirectory & { toDirectory: number; toName: string },
): Promise<void> {
  const from = await findSlot(call, input)
  const to = await findSlot(call, { directory: input.toDirectory, name: input.toName })
  if (isDots(from.name) || isDots(to.name)) fail('INVAL')
  const { inode = fail('NOENT') } = from
  if (inode === to.inode) return
  const isMoved = from.directory !== to.directory
  if (isMoved && isDirectory(inode)) await requireOutside(call, to.directory, inode)
  requireRemovable(call.user, from.directory, inode)
  requirePermission(call.user, to.directory, WRITE)
  if (to.inode) requireUnlinkable(call, to, isDirectory(inode))
  // Its entry ".." changes.
  if (isMoved && isDirectory(inode)) requirePermission(call.user, inode, WRITE)
  if (to.inode) await unlink(call, to, to.inode)
  deleteEntry(call, from)
  // With a new cookie, a program that renames each entry of a listing would never reach the end.
  addEntry(call, { ...to, cookie: to.cookie ?? (isMoved ? undefined : from.cookie) }, inode)
  touch(call, inode)
}

function addInode(
  { inodes, user, view }: FileCall,
  parent: Inode,
  type: FileType,
  wanted: NewFileAttributes,
): Inode {
  const inherited = parent.mode & SET_GID
  // Some clients always send an owner. Like Linux, we ignore that unless it comes from root.
  const { uid = user.uid, gid = inherited ? parent.gid : user.gid } = user.uid === 0 ? wanted : {}
  const mode =
    type === FileType.DIRECTORY
      ? allowedMode(user, { gid }, wanted.mode ?? 0o700) | inherited
      : allowedMode(user, { gid }, wanted.mode ?? 0o600)
  return inodes.add({ number: view.offset, type, mode, uid, gid, reference: view.offset }, view.nowMs)
}

function requireUnlinkable({ user }: FileCall, slot: DirectorySlot, mustBeDirectory: boolean): Inode {
  const { inode = fail('NOENT') } = slot
  requireRemovable(user, slot.directory, inode)
  if (isDirectory(inode) !== mustBeDirectory) fail(mustBeDirectory ? 'NOTDIR' : 'ISDIR')
  return inode
}

/** Deletes a name, and with the last one its inode. */
async function unlink(call: FileCall, slot: DirectorySlot, inode: Inode): Promise<void> {
  if (isDirectory(inode) && inode.count > 0) fail('NOTEMPTY')
  deleteEntry(call, slot)
  inode.links = isDirectory(inode) ? 0 : inode.links - 1
  touch(call, inode)
  if (inode.links === 0 && inode.type === FileType.FILE) await freeBlocks(call.view, inode, 0)
}

/** Fails if a directory is `moved`, or below it. */
async function requireOutside({ inodes }: FileCall, directory: Inode, moved: Inode): Promise<void> {
  for (let at = directory, depth = 0; at.number !== ROOT_INODE && at.number !== moved.reference; depth++) {
    if (at === moved) fail('INVAL')
    if (depth === DEPTH_MAX) fail('NAMETOOLONG')
    at = await inodes.require(at.reference)
  }
}
