/**
 * The types and limits that a file system shares with its callers. They follow RFC 1813, but know nothing of
 * its encoding. Names and the targets of links are bytes, as Latin-1 strings.
 */
import { CommandError } from '../../../blob-log/blob-log.ts'

/** Every other inode has the offset of its first batch as its number, and that is higher. */
export const ROOT_INODE = 1
export const NAME_BYTES_MAX = 255
export const TARGET_BYTES_MAX = 4_095
export const LINKS_MAX = 65_000
export const FILE_BYTES_MAX = Number.MAX_SAFE_INTEGER
export const FILE_BLOCK_BYTES = 32 << 10
/** The most that one call reads. Linux and libnfs ask for no more, and one read of a segment gets it. */
export const FILE_READ_BYTES_MAX = 1 << 20
/** The most that one call writes. It becomes one batch of the log. */
export const FILE_WRITE_BYTES_MAX = 256 << 10
/** The user and the group of a root that is not trusted. */
export const NOBODY_ID = 65_534

/** The numbers are those of `ftype3`. */
export const FileType = {
  FILE: 1,
  DIRECTORY: 2,
  BLOCK: 3,
  CHARACTER: 4,
  SYMLINK: 5,
  SOCKET: 6,
  FIFO: 7,
} as const
export type FileType = (typeof FileType)[keyof typeof FileType]

/** The names and numbers are those of `nfsstat3`, without the prefix. */
export const FILE_ERRORS = {
  PERM: 1,
  NOENT: 2,
  ACCES: 13,
  EXIST: 17,
  NOTDIR: 20,
  ISDIR: 21,
  INVAL: 22,
  FBIG: 27,
  NOSPC: 28,
  ROFS: 30,
  MLINK: 31,
  NAMETOOLONG: 63,
  NOTEMPTY: 66,
  DQUOT: 69,
  STALE: 70,
  NOT_SYNC: 10_002,
  BAD_COOKIE: 10_003,
} as const
export type FileErrorCode = keyof typeof FILE_ERRORS

/** `SWEEPING` is not for clients: the file cannot grow yet, and the caller must repeat the call. */
export type FileStatus = 'OK' | 'SWEEPING' | FileErrorCode

export type FileTime = readonly [seconds: number, nanoseconds: number]
export type DeviceNumber = readonly [major: number, minor: number]

export interface PosixUser extends Record<'uid' | 'gid', number> {
  readonly groups: readonly number[]
}

/** The user that a client has named, and the client's address as a result of `ruleAddressOf`. */
export interface FileCaller extends PosixUser {
  readonly address: string
}

export interface FileAttributes
  extends Record<'inode' | 'mode' | 'links' | 'uid' | 'gid' | 'size' | 'usedBytes', number>,
    Record<'atime' | 'mtime' | 'ctime', FileTime> {
  readonly type: FileType
  readonly device?: DeviceNumber | undefined
}

/** The attributes that a call sets, as in `sattr3`. */
export interface NewFileAttributes
  extends Partial<Record<'mode' | 'uid' | 'gid' | 'size', number | undefined>>,
    Partial<Record<'atime' | 'mtime', FileTime | 'now' | undefined>> {}

/** A name in a directory. */
export interface NameInDirectory {
  readonly directory: number
  readonly name: string
}

/** The attributes just before and just after a call, as in `wcc_data`. */
export type AttributeChange = Partial<Record<'before' | 'after', FileAttributes | undefined>>

/**
 * The output of each call that changes something. `directory` and `toDirectory` describe the inodes that the
 * input names so. `file` describes its `inode`, or the one that `create` returns. The answer to a repeated
 * call has no attributes but those of a created file, so the client asks for the present ones.
 */
export interface FileCommandResult extends Record<'file' | 'directory' | 'toDirectory', AttributeChange> {
  readonly status: FileStatus
  /** The result of `create`. */
  readonly inode?: number | undefined
}

/** The output of a query. */
export type FileQueryResult<Output> =
  ({ readonly status: 'OK' } & Output) | { readonly status: FileErrorCode }

export interface DirectoryEntry extends Record<'inode' | 'cookie', number> {
  readonly name: string
  /** Missing unless the caller has asked for them, and may search the directory. */
  readonly attributes?: FileAttributes | undefined
}

/** Ends a call with a status. */
export function fail(status: Exclude<FileStatus, 'OK'>): never {
  throw new CommandError(status, status)
}
