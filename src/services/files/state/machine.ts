/**
 * The state machine of a file system: the one list of its commands and queries. All of them are pure. Those
 * for clients return a status. Those for operators throw a `CommandError`.
 */
import {
  type BlobLog,
  type BlobMachine,
  type BlobTransaction,
  type BlobView,
  CommandError,
} from '../../../blob-log/blob-log.ts'
import { hasLetter, putJson, readJson } from '../../../blob-log/records.ts'
import { type ExportRule, toStoredRules } from '../../exports/rules.ts'
import { access, readLink, setAttributes, stat, statFileSystem } from './attributes.ts'
import { read, sweep, write } from './blocks.ts'
import { command, findAnswers, forgetAnswers, query } from './calls.ts'
import { list, lookup } from './directories.ts'
import { Inodes } from './inodes.ts'
import { FileType, ROOT_INODE } from './model.ts'
import { create, link, remove, rename } from './names.ts'
import { FILE_SYSTEM_HEADER, type FileSystemHeader, readUsage } from './records.ts'

const repeatable = {
  setAttributes: command(setAttributes),
  write: command(write),
  create: command(create),
  link: command(link),
  remove: command(remove),
  rename: command(rename),
  sweep,
  forgetAnswers,
  getOffset: async ({ offset }: BlobTransaction, _: object) => ({ offset }),
}

export const fileSystemMachine = {
  isData: key => hasLetter(key, 'd'),
  commands: { initialize, configure, ...repeatable },
  idempotent: new Set(Object.keys(repeatable)),
  listings: new Set(['list']),
  despiteLoss: new Set(['describe']),
  queries: {
    getAttributes: query(stat),
    lookup: query(lookup),
    access: query(access),
    readLink: query(readLink),
    read: query(read),
    list: query(list),
    getUsage: query(statFileSystem),
    describe,
    findAnswers,
  },
} satisfies BlobMachine

export type FileSystemMachine = typeof fileSystemMachine
export type FileSystem = BlobLog<FileSystemMachine>

export interface FileSystemConfig {
  readonly rules: readonly ExportRule[]
  /** Null means no quota. */
  readonly quotaBytes?: number | null | undefined
}

/** The owner and the mode of the root directory. */
type Root = Partial<Record<'uid' | 'gid' | 'mode', number | undefined>>

/**
 * By default everybody may write in the root directory, because a squashed root could not allow that later.
 * It is not sticky, so that programs with different users can replace each other's files.
 */
async function initialize(transaction: BlobTransaction, input: FileSystemConfig & Root): Promise<void> {
  const { uid = 0, gid = 0, mode = 0o777 } = input
  if (await transaction.has(FILE_SYSTEM_HEADER))
    throw new CommandError('AlreadyExists', 'the file system already exists')
  requireNumber('the user id', uid, 2 ** 32 - 1)
  requireNumber('the group id', gid, 2 ** 32 - 1)
  requireNumber('the mode', mode, 0o7777)
  putHeader(transaction, input)
  const inodes = new Inodes(transaction)
  inodes.add(
    { number: ROOT_INODE, type: FileType.DIRECTORY, mode, uid, gid, reference: ROOT_INODE },
    transaction.nowMs,
  )
  await inodes.save(transaction)
}

/** Replaces the address list or the quota. */
async function configure(transaction: BlobTransaction, change: Partial<FileSystemConfig>): Promise<void> {
  const header = await requireHeader(transaction)
  const { rules = header.rules, quotaBytes = header.quotaBytes } = change
  putHeader(transaction, { rules, quotaBytes })
}

/** Returns what an operator sees. */
async function describe(view: BlobView, _: object) {
  const { rules, quotaBytes } = await requireHeader(view)
  const shown = rules.map(({ prefix: _prefix, ...rule }): ExportRule => rule)
  return { ...(await readUsage(view)), quotaBytes, rules: shown }
}

async function requireHeader(view: BlobView): Promise<FileSystemHeader> {
  const header = await readJson<FileSystemHeader>(view, FILE_SYSTEM_HEADER)
  if (!header) throw new CommandError('NoSuchFileSystem', 'the file system is still being created')
  return header
}

function putHeader(transaction: BlobTransaction, { rules, quotaBytes }: FileSystemConfig): void {
  requireNumber('the quota', quotaBytes ?? 0, Number.MAX_SAFE_INTEGER)
  putJson(transaction, FILE_SYSTEM_HEADER, {
    rules: toStoredRules(rules),
    quotaBytes: quotaBytes ?? undefined,
  })
}

function requireNumber(name: string, value: number, max: number): void {
  if (!(Number.isInteger(value) && value >= 0 && value <= max))
    throw new CommandError('Invalid', `${name} is ${value}, but it must be a whole number from 0 to ${max}`)
}
