/**
 * Turns the procedures of a file system into commands and queries. It checks the address list, and lets a
 * call that changes something run only once.
 *
 * Invariants:
 * - The answer to a call is in the batch of its changes. An error is stored too. Otherwise a late copy of a
 *   REMOVE that has found nothing could delete a new file, and a WRITE that has met a full disk could land
 *   on newer data.
 * - A client that may not write stores nothing.
 */
import {
  type BlobQueryView,
  type BlobTransaction,
  type BlobView,
  CommandError,
} from '../../../blob-log/blob-log.ts'
import {
  letterRange,
  memoizedJsonReader,
  parseJsonValue,
  putJson,
  readJson,
} from '../../../blob-log/records.ts'
import { successorOf } from '../../../storage/engine/key-order.ts'
import { findRule } from '../../exports/rules.ts'
import { type FileCall, Inodes } from './inodes.ts'
import {
  type FileCaller,
  type FileCommandResult,
  type FileErrorCode,
  type FileQueryResult,
  type FileStatus,
  fail,
  NOBODY_ID,
} from './model.ts'
import { FILE_SYSTEM_HEADER, type FileSystemHeader } from './records.ts'

const PAGE_ANSWERS = 512

/** An answer has no attributes in the log. They would be most of its size, and old when they are needed. */
type StoredAnswer = [offset: number, status: FileStatus, inode?: number]

/** `call` is short, and the same for all copies of a call, on any broker. */
type Sender = { readonly caller: FileCaller; readonly call: string }
type Handles = Partial<Record<'inode' | 'directory' | 'toDirectory', number>>

const findHeader = memoizedJsonReader<FileSystemHeader>(FILE_SYSTEM_HEADER)
const answerKey = (call: string) => Buffer.from(`r${call}`)

export function query<Input, Output>(
  procedure: (call: FileCall<BlobQueryView>, input: Input) => Promise<Output>,
) {
  return async (
    view: BlobQueryView,
    input: Input & Pick<Sender, 'caller'>,
  ): Promise<FileQueryResult<Output>> => {
    try {
      return { status: 'OK', ...(await procedure(await admit(view, input.caller), input)) }
    } catch (error) {
      return { status: statusOf(error) as FileErrorCode }
    }
  }
}

export function command<Input extends Handles>(
  procedure: (call: FileCall, input: Input) => Promise<unknown>,
) {
  return async (transaction: BlobTransaction, input: Input & Sender): Promise<FileCommandResult> => {
    const call = await admit(transaction, input.caller).catch(statusOf)
    if (typeof call === 'string') return bare(call)
    const key = answerKey(input.call)
    const stored = await readJson<StoredAnswer>(transaction, key)
    if (stored) return repeat(call, stored)
    if (call.isReadOnly) return bare('ROFS')
    let status: FileStatus = 'OK'
    let inode: number | undefined
    try {
      inode = (await procedure(call, input)) as number | undefined
    } catch (error) {
      status = statusOf(error)
    }
    // A call that must wait for a sweep has taken a step of that, and changed nothing else.
    const isSaved = status === 'OK' || status === 'SWEEPING'
    if (isSaved) await call.inodes.save(transaction)
    else transaction.discard()
    if (status !== 'SWEEPING')
      putJson(transaction, key, [transaction.offset, status, ...(inode ? [inode] : [])])
    return {
      status,
      inode,
      file: call.inodes.changeOf(inode ?? input.inode, isSaved),
      directory: call.inodes.changeOf(input.directory, isSaved),
      toDirectory: call.inodes.changeOf(input.toDirectory, isSaved),
    }
  }
}

/** Returns the calls in a page of answers that are older than an offset. `last` is missing if it is empty. */
export async function findAnswers(view: BlobView, input: { before: number; after?: string | undefined }) {
  const all = letterRange('r')
  const from = input.after === undefined ? all.from : successorOf(answerKey(input.after))
  const page = await view.scan({ from, to: all.to }, PAGE_ANSWERS)
  const old = page.filter(({ value }) => parseJsonValue<StoredAnswer>(value)[0] < input.before)
  return { calls: old.map(({ key }) => key.toString('utf8', 1)), last: page.at(-1)?.key.toString('utf8', 1) }
}

/** Deletes the answers to some calls, if they are older than an offset. */
export async function forgetAnswers(
  transaction: BlobTransaction,
  input: { before: number; calls: string[] },
) {
  for (const key of input.calls.map(answerKey)) {
    const stored = await readJson<StoredAnswer>(transaction, key)
    if (stored && stored[0] < input.before) transaction.delete(key)
  }
}

async function admit<Source extends BlobView>(view: Source, caller: FileCaller): Promise<FileCall<Source>> {
  const { rules, quotaBytes } = (await findHeader(view)) ?? fail('STALE')
  const { isReadOnly = false, trustsRoot } = findRule(rules, caller.address) ?? fail('ACCES')
  const squash = (id: number) => (id === 0 && !trustsRoot ? NOBODY_ID : id)
  const user = { uid: squash(caller.uid), gid: squash(caller.gid), groups: caller.groups.map(squash) }
  return { view, inodes: new Inodes(view), user, isReadOnly, quotaBytes }
}

async function repeat({ inodes }: FileCall, [, status, inode]: StoredAnswer): Promise<FileCommandResult> {
  if (inode) await inodes.find(inode)
  return { ...bare(status), inode, file: { after: inodes.changeOf(inode, false).after } }
}

function bare(status: FileStatus): FileCommandResult {
  return { status, file: {}, directory: {}, toDirectory: {} }
}

function statusOf(error: unknown): FileStatus {
  if (error instanceof CommandError) return error.code as FileStatus
  throw error
}
