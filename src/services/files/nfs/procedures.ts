/**
 * The procedures of NFSv3 (RFC 1813). Each turns its arguments into one command or query of the file system,
 * which checks all rights.
 *
 * Invariant: a write is committed before its answer. So no client ever has to send its data again, and the
 * verifier never changes.
 */

import { readMemoryBytesOf } from '../../exports/blocks.ts'
import {
  FILE_BLOCK_BYTES,
  FILE_BYTES_MAX,
  FILE_READ_BYTES_MAX,
  FILE_WRITE_BYTES_MAX,
  FileType,
  LINKS_MAX,
  NAME_BYTES_MAX,
} from '../state/model.ts'
import type { FileCreation } from '../state/names.ts'
import type { NFS } from './messages.ts'
import type { OncRpcHandlers } from './rpc.ts'
import { failNfs, HANDLE_BYTES, type NfsTarget } from './target.ts'
import { padded } from './xdr.ts'

/** It serves for writes and for cookies, which both stay valid for ever. */
const verifier = Buffer.alloc(8)
/** A page of a listing is encoded in one turn of the event loop, so it is smaller than a READ. */
const PAGE_BYTES_MAX = 256 << 10
/** Hard links, symbolic links, one PATHCONF for all files, and times that a client can set. */
const PROPERTIES = 0x1b
/** The bytes of a listing without entries, of an entry without its name, and of what READDIRPLUS adds. */
const [LISTING_BYTES, ENTRY_BYTES, PLUS_BYTES] = [108, 24, 96 + HANDLE_BYTES]
/** The number of files has no limit of its own. FSSTAT estimates it from this size of an empty one. */
const EMPTY_FILE_BYTES = 512

export const nfsProcedures: OncRpcHandlers<Omit<typeof NFS.procedures, 'NULL'>, NfsTarget> = {
  GETATTR: (_, target) => attributesOf(target),
  async SETATTR({ changes, guard }, target) {
    const { file } = await target.write('setAttributes', { inode: target.inode, attributes: changes, guard })
    return { file: target.showChange(file) }
  },
  async LOOKUP({ name }, target) {
    const { attributes, directory } = await target.read('lookup', { directory: target.inode, name })
    const handle = target.handleOf(attributes.inode)
    return { handle, attributes: target.show(attributes), directory: target.show(directory) }
  },
  async ACCESS(asked, target) {
    const { attributes, access } = await target.read('access', { inode: target.inode })
    return { attributes: target.show(attributes), access: access & asked.access }
  },
  async READLINK(_, target) {
    const link = await target.read('readLink', { inode: target.inode })
    return { attributes: target.show(link.attributes), target: link.target }
  },
  async READ({ offset, count }, target) {
    const length = Math.min(count, FILE_READ_BYTES_MAX)
    const into = await target.call.reserve(readMemoryBytesOf(length))
    const { attributes, data, isEnd } = await target.read('read', {
      inode: target.inode,
      offset,
      length,
      into,
    })
    return { attributes: target.show(attributes), count: data.length, isEnd, data }
  },
  async WRITE({ offset, count, data }, target) {
    if (count !== data.length) return 'INVAL'
    const { file } = await target.write('write', { inode: target.inode, offset, data })
    return { file: target.showChange(file), count, stability: 'FILE_SYNC', verifier }
  },
  CREATE: ({ name, how }, target) =>
    how.kind === 'exclusive'
      ? create(target, { name, type: FileType.FILE, verifier: how.verifier.toString('hex') })
      : create(target, {
          name,
          type: FileType.FILE,
          attributes: how.changes,
          isUnchecked: how.kind === 'unchecked',
        }),
  MKDIR: ({ name, changes }, target) =>
    create(target, { name, type: FileType.DIRECTORY, attributes: changes }),
  SYMLINK: ({ name, changes, target: path }, target) =>
    create(target, { name, type: FileType.SYMLINK, attributes: changes, target: path }),
  async MKNOD({ name, what }, target) {
    if (!('changes' in what)) return 'BADTYPE'
    const device = 'device' in what ? what.device : undefined
    return create(target, { name, type: FileType[what.kind], attributes: what.changes, device })
  },
  REMOVE: ({ name }, target) => remove(target, name, false),
  RMDIR: ({ name }, target) => remove(target, name, true),
  async RENAME({ name, to }, target) {
    const move = { directory: target.inode, name, toDirectory: target.inodeOf(to.handle), toName: to.name }
    const { directory, toDirectory } = await target.write('rename', move)
    return { from: target.showChange(directory), to: target.showChange(toDirectory) }
  },
  async LINK({ to }, target) {
    const link = { inode: target.inode, directory: target.inodeOf(to.handle), name: to.name }
    const { file, directory } = await target.write('link', link)
    return { attributes: target.showChange(file).after, directory: target.showChange(directory) }
  },
  READDIR: (page, target) => list(target, page, false),
  READDIRPLUS: (page, target) => list(target, page, true),
  async FSSTAT(_, target) {
    const { attributes, bytes, inodes, quotaBytes } = await target.read('getUsage', { inode: target.inode })
    const diskBytes = await target.hold(() => target.log.freeBytes())
    const freeBytes = Math.max(0, Math.min(diskBytes, (quotaBytes ?? Infinity) - bytes))
    const freeFiles = Math.floor(diskBytes / EMPTY_FILE_BYTES)
    const space = { totalBytes: bytes + freeBytes, freeBytes, availableBytes: freeBytes }
    const files = { totalFiles: inodes + freeFiles, freeFiles, availableFiles: freeFiles }
    return { attributes: target.show(attributes), ...space, ...files, steadySeconds: 0 }
  },
  FSINFO: async (_, target) => ({
    attributes: await attributesOf(target),
    read: { max: FILE_READ_BYTES_MAX, preferred: FILE_READ_BYTES_MAX, multiple: FILE_BLOCK_BYTES },
    write: { max: FILE_WRITE_BYTES_MAX, preferred: FILE_WRITE_BYTES_MAX, multiple: FILE_BLOCK_BYTES },
    listingBytes: 64 << 10,
    fileBytesMax: FILE_BYTES_MAX,
    timeDelta: [0, 1],
    properties: PROPERTIES,
  }),
  PATHCONF: async (_, target) => ({
    attributes: await attributesOf(target),
    linksMax: LINKS_MAX,
    nameBytesMax: NAME_BYTES_MAX,
    refusesLongNames: true,
    restrictsChown: true,
    ignoresCase: false,
    keepsCase: true,
  }),
  COMMIT: async (_, target) => ({ file: { after: await attributesOf(target) }, verifier }),
}

async function attributesOf(target: NfsTarget) {
  return target.show((await target.read('getAttributes', { inode: target.inode })).attributes)
}

async function create(target: NfsTarget, creation: Omit<FileCreation, 'directory'>) {
  const { inode, file, directory } = await target.write('create', { ...creation, directory: target.inode })
  const attributes = target.showChange(file).after
  return { handle: target.handleOf(inode!), attributes, directory: target.showChange(directory) }
}

async function remove(target: NfsTarget, name: string, isDirectory: boolean) {
  const { directory } = await target.write('remove', { directory: target.inode, name, isDirectory })
  return { directory: target.showChange(directory) }
}

/** Returns as many entries as fit. `dirCount` is only a hint, so it never prevents the first one. */
async function list(
  target: NfsTarget,
  page: { cookie: number; maxCount: number; dirCount?: number },
  withAttributes: boolean,
) {
  const extraBytes = withAttributes ? PLUS_BYTES : 0
  let room = Math.min(page.maxCount, PAGE_BYTES_MAX) - LISTING_BYTES
  let nameRoom = page.dirCount || room
  if (room < 0) failNfs('TOOSMALL')
  await target.call.reserve(room)
  const limit = Math.max(1, Math.ceil(Math.min(room / (ENTRY_BYTES + extraBytes), nameRoom / ENTRY_BYTES)))
  const found = await target.read('list', {
    directory: target.inode,
    cookie: page.cookie,
    limit,
    withAttributes,
  })
  const entries = []
  for (const { name, inode, cookie, attributes } of found.entries) {
    const bytes = ENTRY_BYTES + padded(name.length)
    room -= bytes + extraBytes
    nameRoom -= bytes
    if (room < 0 && entries.length === 0) failNfs('TOOSMALL')
    if (room < 0 || (nameRoom < 0 && entries.length > 0)) break
    const handle = attributes && target.handleOf(inode)
    entries.push({ name, inode, cookie, attributes: attributes && target.show(attributes), handle })
  }
  const isEnd = found.isEnd && entries.length === found.entries.length
  return { attributes: target.show(found.attributes), verifier, entries, isEnd }
}
