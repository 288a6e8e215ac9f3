/**
 * The types and limits that a file system shares with its callers. They follow RFC 1813, but know nothing of
 * its encoding. Names and the targets of links are bytes, as Latin-1 strings.
 */
import { Refusal } from '../../../blob-log/blob-log.ts'

/** Every other inode has the offset of its first batch as its number, and that is higher. */
export const ROOT = 1
export const NAME_BYTES_MAX = 255
export const TARGET_BYTES_MAX = 4_095
export const LINKS_MAX = 65_000
export const FILE_BYTES_MAX = Number.MAX_SAFE_INTEGER
export const BLOCK_BYTES = 32 << 10
/** The most that one call reads or writes. */
export const TRANSFER_BYTES_MAX = 256 << 10
/** The user and the group of a root that is not trusted. */
export const NOBODY = 65_534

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

/** The errors of `nfsstat3`, without their prefix. */
export type Failure =
  | 'PERM'
  | 'NOENT'
  | 'ACCES'
  | 'EXIST'
  | 'NOTDIR'
  | 'ISDIR'
  | 'INVAL'
  | 'FBIG'
  | 'NOSPC'
  | 'ROFS'
  | 'MLINK'
  | 'NAMETOOLONG'
  | 'NOTEMPTY'
  | 'DQUOT'
  | 'STALE'
  | 'NOT_SYNC'
  | 'BAD_COOKIE'

/** `SWEEPING` is not for clients: the file cannot grow yet, and the caller must repeat the call. */
export type Status = 'OK' | 'SWEEPING' | Failure

export type Time = readonly [seconds: number, nanoseconds: number]
export type Device = readonly [major: number, minor: number]

export interface User extends Record<'uid' | 'gid', number> {
  readonly groups: readonly number[]
}

/** The user that a client has named, and the client's address as a result of `ruleAddressOf`. */
export interface Caller extends User {
  readonly address: string
}

export interface Attributes
  extends Record<'inode' | 'mode' | 'links' | 'uid' | 'gid' | 'size' | 'usedBytes', number>,
    Record<'atime' | 'mtime' | 'ctime', Time> {
  readonly type: FileType
  readonly device?: Device | undefined
}

/** The attributes that a call sets, as in `sattr3`. */
export interface NewAttributes
  extends Partial<Record<'mode' | 'uid' | 'gid' | 'size', number | undefined>>,
    Partial<Record<'atime' | 'mtime', Time | 'now' | undefined>> {}

/** A name in a directory. */
export interface Place {
  readonly directory: number
  readonly name: string
}

/** The attributes just before and just after a call, as in `wcc_data`. */
export type Change = Partial<Record<'before' | 'after', Attributes | undefined>>

/**
 * The output of each call that changes something. `directory` and `toDirectory` describe the inodes that the
 * input names so. `file` describes its `inode`, or the one that `create` returns. The answer to a repeated
 * call has no attributes but those of a created file, so the client asks for the present ones.
 */
export interface Answer extends Record<'file' | 'directory' | 'toDirectory', Change> {
  readonly status: Status
  /** The result of `create`. */
  readonly inode?: number | undefined
}

/** The output of a query. */
export type Result<Output> = ({ readonly status: 'OK' } & Output) | { readonly status: Failure }

export interface DirectoryEntry extends Record<'inode' | 'cookie', number> {
  readonly name: string
  /** Missing unless the caller has asked for them, and may search the directory. */
  readonly attributes?: Attributes | undefined
}

/** Ends a call with a status. */
export function fail(status: Exclude<Status, 'OK'>): never {
  throw new Refusal(status, status)
}
