/**
 * The messages of RPC (RFC 5531), and of NFS and MOUNT in version 3 (RFC 1813). The position of a procedure
 * in its table is its number.
 */
import { FILE_ERRORS, FILE_READ_BYTES_MAX, FILE_WRITE_BYTES_MAX, type FileTime } from '../state/model.ts'
import {
  array,
  bool,
  enumeration,
  fixed,
  list,
  nothing,
  opaque,
  optional,
  pair,
  string,
  struct,
  uint32,
  uint64,
  union,
  type Xdr,
} from './xdr.ts'

/** In the mark before a fragment, this bit ends the record. The others are the fragment's size. */
export const LAST_FRAGMENT = 2 ** 31

const auth = struct({ flavor: uint32, body: opaque(400) })
export const AuthFlavor = { NONE: 0, SYS: 1 } as const
export const authSys = struct({
  stamp: uint32,
  machine: string(255),
  uid: uint32,
  gid: uint32,
  gids: array(uint32, 16),
})

export const callHead = struct({ xid: uint32, type: enumeration(['call']), rpcVersion: uint32 })
export const callBody = struct({
  program: uint32,
  version: uint32,
  procedure: uint32,
  credential: auth,
  verifier: auth,
})

const versions = struct({ low: uint32, high: uint32 })
export const acceptance = union({
  SUCCESS: nothing,
  PROG_UNAVAIL: nothing,
  PROG_MISMATCH: versions,
  PROC_UNAVAIL: nothing,
  GARBAGE_ARGS: nothing,
  SYSTEM_ERR: nothing,
})
export const replyBody = union({
  accepted: struct({ verifier: auth, status: acceptance }),
  denied: struct({
    status: union({ RPC_MISMATCH: versions, AUTH_ERROR: struct({ why: enumeration(['BADCRED'], 1) }) }),
  }),
})
export const replyHead = struct({ xid: uint32, type: enumeration(['reply'], 1), body: replyBody })

/** MOUNT has the same numbers for the errors that it knows. */
const STATUS = {
  ...FILE_ERRORS,
  IO: 5,
  XDEV: 18,
  BADHANDLE: 10_001,
  NOTSUPP: 10_004,
  TOOSMALL: 10_005,
  BADTYPE: 10_007,
} as const
export type NfsStatus = keyof typeof STATUS

/** Describes a result or an error. An error has `absent` optional attributes, all of which are left out. */
function orError<Value extends object>(type: Xdr<Value>, absent: number): Xdr<Value | NfsStatus> {
  return {
    read(reader) {
      const status = reader.word()
      if (status === 0) return type.read(reader)
      for (let left = absent; left > 0; left--) reader.word(0)
      return (Object.keys(STATUS) as NfsStatus[]).find(name => STATUS[name] === status)!
    },
    write(writer, value) {
      writer.word(typeof value === 'string' ? STATUS[value] : 0)
      if (typeof value !== 'string') type.write(writer, value)
      else for (let left = absent; left > 0; left--) writer.word(0)
    },
  }
}

const handle = opaque(64)
/** The bound is far above that of a name or a link, so that those get NAMETOOLONG. */
const text = string(16 << 10)
const verifier = fixed(8)
/** Seconds and nanoseconds. */
const time = pair
const stability = enumeration(['UNSTABLE', 'DATA_SYNC', 'FILE_SYNC'])

export const attributes = struct({
  type: uint32,
  mode: uint32,
  links: uint32,
  uid: uint32,
  gid: uint32,
  size: uint64,
  usedBytes: uint64,
  device: pair,
  fsid: fixed(8),
  inode: uint64,
  atime: time,
  mtime: time,
  ctime: time,
})
const after = optional(attributes)
/** The data for weak cache consistency: it tells a client whether its own call was the only change. */
const wcc = struct({ before: optional(struct({ size: uint64, mtime: time, ctime: time })), after })

const newTime: Xdr<FileTime | 'now' | undefined> = {
  read(reader) {
    const how = reader.word(2)
    return how === 2 ? time.read(reader) : how === 1 ? 'now' : undefined
  },
  write(writer, value) {
    writer.word(typeof value === 'object' ? 2 : value ? 1 : 0)
    if (typeof value === 'object') time.write(writer, value)
  },
}
const changes = struct({
  mode: optional(uint32),
  uid: optional(uint32),
  gid: optional(uint32),
  size: optional(uint64),
  atime: newTime,
  mtime: newTime,
})
const initial = struct({ changes })
const special = struct({ changes, device: pair })

const object = struct({ handle })
/** A name in the directory with this handle. */
const place = { handle, name: text }
const range = { handle, offset: uint64, count: uint32 }
const listing = { handle, cookie: uint64, verifier }
const entry = { inode: uint64, name: text, cookie: uint64 }
const created = orError(struct({ handle: optional(handle), attributes: after, directory: wcc }), 2)
const removed = orError(struct({ directory: wcc }), 2)
const about = <Types extends Record<string, Xdr<unknown>>>(fields: Types) =>
  orError(struct({ attributes: after, ...fields }), 1)

export const NFS = {
  program: 100_003,
  procedures: {
    NULL: { args: nothing, result: nothing },
    GETATTR: { args: object, result: orError(attributes, 0) },
    SETATTR: {
      args: struct({ handle, changes, guard: optional(time) }),
      result: orError(struct({ file: wcc }), 2),
    },
    LOOKUP: {
      args: struct(place),
      result: orError(struct({ handle, attributes: after, directory: after }), 1),
    },
    ACCESS: { args: struct({ handle, access: uint32 }), result: about({ access: uint32 }) },
    READLINK: { args: object, result: about({ target: text }) },
    READ: {
      args: struct(range),
      result: about({ count: uint32, isEnd: bool, data: opaque(FILE_READ_BYTES_MAX) }),
    },
    WRITE: {
      args: struct({ ...range, stability, data: opaque(FILE_WRITE_BYTES_MAX) }),
      result: orError(struct({ file: wcc, count: uint32, stability, verifier }), 2),
    },
    CREATE: {
      args: struct({
        ...place,
        how: union({ unchecked: initial, guarded: initial, exclusive: struct({ verifier }) }),
      }),
      result: created,
    },
    MKDIR: { args: struct({ ...place, changes }), result: created },
    SYMLINK: { args: struct({ ...place, changes, target: text }), result: created },
    MKNOD: {
      args: struct({
        ...place,
        what: union(
          {
            FILE: nothing,
            DIRECTORY: nothing,
            BLOCK: special,
            CHARACTER: special,
            SYMLINK: nothing,
            SOCKET: initial,
            FIFO: initial,
          },
          1,
        ),
      }),
      result: created,
    },
    REMOVE: { args: struct(place), result: removed },
    RMDIR: { args: struct(place), result: removed },
    RENAME: {
      args: struct({ ...place, to: struct(place) }),
      result: orError(struct({ from: wcc, to: wcc }), 4),
    },
    LINK: {
      args: struct({ handle, to: struct(place) }),
      result: orError(struct({ attributes: after, directory: wcc }), 3),
    },
    READDIR: {
      args: struct({ ...listing, maxCount: uint32 }),
      result: about({ verifier, entries: list(struct(entry)), isEnd: bool }),
    },
    READDIRPLUS: {
      args: struct({ ...listing, dirCount: uint32, maxCount: uint32 }),
      result: about({
        verifier,
        entries: list(struct({ ...entry, attributes: after, handle: optional(handle) })),
        isEnd: bool,
      }),
    },
    FSSTAT: {
      args: object,
      result: about({
        totalBytes: uint64,
        freeBytes: uint64,
        availableBytes: uint64,
        totalFiles: uint64,
        freeFiles: uint64,
        availableFiles: uint64,
        steadySeconds: uint32,
      }),
    },
    FSINFO: {
      args: object,
      result: about({
        read: struct({ max: uint32, preferred: uint32, multiple: uint32 }),
        write: struct({ max: uint32, preferred: uint32, multiple: uint32 }),
        listingBytes: uint32,
        fileBytesMax: uint64,
        timeDelta: time,
        properties: uint32,
      }),
    },
    PATHCONF: {
      args: object,
      result: about({
        linksMax: uint32,
        nameBytesMax: uint32,
        refusesLongNames: bool,
        restrictsChown: bool,
        ignoresCase: bool,
        keepsCase: bool,
      }),
    },
    COMMIT: { args: struct(range), result: orError(struct({ file: wcc, verifier }), 2) },
  },
}

const path = struct({ path: string(1_024) })

export const MOUNT = {
  program: 100_005,
  procedures: {
    NULL: { args: nothing, result: nothing },
    MNT: { args: path, result: orError(struct({ handle, flavors: array(uint32, 8) }), 0) },
    DUMP: { args: nothing, result: list(struct({ host: text, path: text })) },
    UMNT: { args: path, result: nothing },
    UMNTALL: { args: nothing, result: nothing },
    EXPORT: { args: nothing, result: list(struct({ path: text, groups: list(text) })) },
  },
}
