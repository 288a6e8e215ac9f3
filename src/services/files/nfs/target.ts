/**
 * Leads from a handle to its file system, and runs a call there. A handle is the id of the topic (16 bytes)
 * and the number of the inode (8).
 *
 * Invariants:
 * - STALE means deleted. A broker that does not know an id asks the controller first.
 * - A call waits while there is no leader. Its copies run once, because they have the same `call`.
 */
import { type Clock, pause } from '../../../base/clock.ts'
import { type BlobLogs, CommandError } from '../../../blob-log/blob-log.ts'
import { readUuid } from '../../../protocol/uuid.ts'
import { writeUint64 } from '../../../storage/int64.ts'
import { retryUntilLeader } from '../../exports/wait-for-leader.ts'
import type { FileSystem, FileSystemMachine } from '../state/machine.ts'
import {
  type AttributeChange,
  type FileAttributes,
  type FileCaller,
  type FileCommandResult,
  NOBODY_ID,
} from '../state/model.ts'
import type { NfsStatus } from './messages.ts'
import type { OncRpcCall } from './rpc.ts'
import { uint64, XdrReader } from './xdr.ts'

const ID_BYTES = 16
export const HANDLE_BYTES = ID_BYTES + 8
const LISTING_PAUSE_MS = 100
const SWEEP_PAUSE_MS = 5
const NO_DEVICE = [0, 0] as const

type Queries = FileSystemMachine['queries']
type Commands = FileSystemMachine['commands']
type InputOf<Operation extends (...all: never[]) => unknown> = Omit<
  Parameters<Operation>[1],
  'caller' | 'call'
>
type Success<Outcome> = Extract<Outcome, { status: 'OK' }>

/** Ends a call with an error. */
export function failNfs(status: NfsStatus): never {
  throw new CommandError(status, status)
}

function parseHandle(handle: Buffer): { id: string; inode: number } {
  if (handle.length !== HANDLE_BYTES) failNfs('BADHANDLE')
  return { id: readUuid(handle, 0), inode: uint64.read(new XdrReader(handle.subarray(ID_BYTES))) }
}

/** The file systems by their ids. */
export class FileSystems {
  readonly logs: BlobLogs<FileSystemMachine>
  readonly clock: Clock
  #known = new Map<string, FileSystem>()
  readonly #listings = [this.#paced(false), this.#paced(true)]

  constructor(logs: BlobLogs<FileSystemMachine>, clock: Clock) {
    this.logs = logs
    this.clock = clock
  }

  async open(handle: Buffer, call: OncRpcCall): Promise<NfsTarget> {
    const { id, inode } = parseHandle(handle)
    for (const list of this.#listings)
      if (!this.#known.has(id)) await retryUntilLeader(this.clock, call.client.signal, list)
    return new NfsTarget(this.#known.get(id) ?? failNfs('STALE'), inode, call, this.clock)
  }

  /** Returns a function whose callers share the next listing, so that forged handles cause few of them. */
  #paced(isFresh: boolean): () => Promise<void> {
    let next: Promise<void> | undefined
    let dueAt = -Infinity
    const list = async () => {
      await pause(this.clock, Math.max(0, dueAt - this.clock.mono()), 'nfs-listing')
      next = undefined
      dueAt = this.clock.mono() + LISTING_PAUSE_MS
      this.#known = new Map((await this.logs.list(isFresh)).map(log => [log.id, log]))
    }
    return () => (next ??= list())
  }
}

/**
 * The inode for which a call is meant. The methods that reach the log throw a `CommandError` with a status.
 */
export class NfsTarget {
  readonly log: FileSystem
  readonly inode: number
  readonly call: OncRpcCall
  readonly #clock: Clock
  readonly #caller: FileCaller
  readonly #id: Buffer
  readonly #fsid: Buffer

  constructor(log: FileSystem, inode: number, call: OncRpcCall, clock: Clock) {
    const { uid = NOBODY_ID, gid = NOBODY_ID, gids: groups = [] } = call.user ?? {}
    this.log = log
    this.inode = inode
    this.call = call
    this.#clock = clock
    this.#caller = { uid, gid, groups, address: call.address }
    this.#id = Buffer.from(log.id, 'base64url')
    this.#fsid = this.#id.subarray(0, 8)
  }

  async read<Name extends keyof Queries>(name: Name, input: InputOf<Queries[Name]>) {
    const result = await this.hold(() => this.log.read(name, { ...input, caller: this.#caller } as never))
    const { status } = result as { status: NfsStatus | 'OK' }
    return status === 'OK' ? (result as Success<Awaited<ReturnType<Queries[Name]>>>) : failNfs(status)
  }

  async write<Name extends keyof Commands>(
    name: Name,
    input: InputOf<Commands[Name]>,
  ): Promise<FileCommandResult> {
    const command = { ...input, caller: this.#caller, call: this.call.identify() }
    for (; ; await pause(this.#clock, SWEEP_PAUSE_MS, 'nfs-sweep')) {
      const answer = (await this.hold(() => this.log.write(name, command as never))) as FileCommandResult
      if (answer.status === 'OK') return answer
      if (answer.status !== 'SWEEPING') failNfs(answer.status)
    }
  }

  hold<Output>(attempt: () => Promise<Output>): Promise<Output> {
    return retryUntilLeader(this.#clock, this.call.client.signal, () => {
      this.call.requireTimely()
      return attempt()
    })
  }

  handleOf(inode: number): Buffer {
    const handle = Buffer.allocUnsafe(HANDLE_BYTES)
    handle.set(this.#id)
    writeUint64(handle, inode, ID_BYTES)
    return handle
  }

  /** Returns the inode of a second handle, which must be in the same file system. */
  inodeOf(handle: Buffer): number {
    const { id, inode } = parseHandle(handle)
    return id === this.log.id ? inode : failNfs('XDEV')
  }

  /** Returns attributes as a client gets them. Hot path: a spread that adds a field is slow. */
  show(attributes: FileAttributes) {
    const { type, mode, links, uid, gid, size, usedBytes, inode, atime, mtime, ctime } = attributes
    const [device, fsid] = [attributes.device ?? NO_DEVICE, this.#fsid]
    return { type, mode, links, uid, gid, size, usedBytes, device, fsid, inode, atime, mtime, ctime }
  }

  showChange({ before, after }: AttributeChange) {
    return { before, after: after && this.show(after) }
  }
}
