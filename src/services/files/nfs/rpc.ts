/**
 * Serves ONC RPC (RFC 5531) on one TCP connection. Calls run at the same time, and are answered in any order.
 *
 * Invariants:
 * - A call counts as request memory until its answer is sent, either with its record or with its answer. It
 *   never waits for memory while it holds some, so calls cannot block each other for good.
 * - A broken record closes the connection. A call that cannot be served gets the error of RPC.
 */
import type { Clock } from '../../../base/clock.ts'
import { crc32c } from '../../../base/crc32c.ts'
import { fingerprint } from '../../../security/hashes.ts'
import { type PortLoad, RequestWindow } from '../../exports/request-window.ts'
import { ProtocolViolation, type TcpClient } from '../../tcp-client.ts'
import { FILE_WRITE_BYTES_MAX } from '../state/model.ts'
import {
  AuthFlavor,
  type acceptance,
  authSys,
  callBody,
  callHead,
  LAST_FRAGMENT,
  type replyBody,
  replyHead,
} from './messages.ts'
import { type Xdr, XdrError, XdrReader, type XdrValue, XdrWriter } from './xdr.ts'

const VERSION = 3
const CALLS_MAX = 64
const FRAGMENTS_MAX = 1_024
/** A record of this size needs no request memory. It holds every call that has a large answer. */
const SMALL_BYTES = 1_024
const RECORD_BYTES_MAX = FILE_WRITE_BYTES_MAX + SMALL_BYTES
const FIRST_CALL_MS = 30_000
/** The log keeps an answer for five minutes. A call that is held for longer than that could run twice. */
const HOLD_MS_MAX = 60_000
/** SHA-256 is slow, so the arguments after these bytes count only with their CRC. */
const HASHED_BYTES = 256
const NO_AUTH = { flavor: AuthFlavor.NONE, body: Buffer.alloc(0) }
const SUCCESS = accepted({ kind: 'SUCCESS' })

export interface OncRpcCall {
  readonly client: TcpClient
  /** The client's address, as a result of `ruleAddressOf`. */
  readonly address: string
  /** Undefined with AUTH_NONE. */
  readonly user: XdrValue<typeof authSys> | undefined
  /** Returns a text that is the same for a call and its repetitions, on any connection. */
  identify(): string
  /** Waits for memory for a large answer, and returns it. Call it at most once. */
  reserve(bytes: number): Promise<Buffer | undefined>
  /** Closes the connection and throws if the call has been held for too long. */
  requireTimely(): void
}

export type OncRpcMessages = Readonly<
  Record<string, { readonly args: Xdr<unknown>; readonly result: Xdr<unknown> }>
>

export type OncRpcHandlers<Table extends OncRpcMessages, Context> = {
  readonly [Name in keyof Table]: (
    args: XdrValue<Table[Name]['args']>,
    context: Context,
  ) => Promise<XdrValue<Table[Name]['result']>>
}

type Procedure = OncRpcMessages[string] & { run(args: unknown, call: OncRpcCall): Promise<unknown> }

export interface OncRpcServer {
  readonly clock: Clock
  /** The procedures of each program, by their numbers. */
  readonly programs: ReadonlyMap<number, readonly Procedure[]>
  readonly bytes: { received: number; sent: number }
  readonly load: PortLoad
  onOtherVersion(client: TcpClient, version: number): void
}

type Memory = Awaited<ReturnType<TcpClient['allocate']>>
type Reply = { body: XdrValue<typeof replyBody>; procedure?: Procedure; result?: unknown }

/** Rejects when the connection has closed, or with the first failure of a call. */
export async function serveOncRpc(client: TcpClient, address: string, server: OncRpcServer): Promise<void> {
  const window = new RequestWindow(server.load, CALLS_MAX)
  const mark = Buffer.alloc(4)
  const silence = server.clock.after(FIRST_CALL_MS, () => client.close(), 'nfs-first-call')
  const failure = Promise.withResolvers<never>()
  const end = () => window.end()
  const fail = (error: unknown) => {
    failure.reject(error)
    end()
  }
  const readCalls = async () => {
    for (;;) {
      await window.whenOpen()
      const record = await readRecord(client, mark)
      silence.cancel()
      server.bytes.received += record.buffer.length
      await client.turn()
      window.begin()
      answer(record, client, address, server).then(end, fail)
    }
  }
  await Promise.race([readCalls(), failure.promise]).finally(() => silence.cancel())
}

async function readRecord(client: TcpClient, mark: Buffer): Promise<Memory> {
  let memory: Memory | undefined
  try {
    for (let size = 0, fragments = 1; fragments <= FRAGMENTS_MAX; fragments++) {
      // The port notices a client that stalls only if the read waits in the memory that it holds.
      const word = (await client.read(memory?.buffer.subarray(size, size + 4) ?? mark)).readUInt32BE()
      const [isLast, start] = [word >= LAST_FRAGMENT, size]
      size += word % LAST_FRAGMENT
      if (size > RECORD_BYTES_MAX) throw new ProtocolViolation(`a call exceeds ${RECORD_BYTES_MAX} bytes`)
      if (!memory && isLast && size <= SMALL_BYTES)
        return uncounted(await client.read(Buffer.allocUnsafe(size)))
      memory ??= await client.allocate(isLast ? size : RECORD_BYTES_MAX + 4)
      await client.read(memory.buffer.subarray(start, size))
      if (!isLast) continue
      const [whole, buffer] = [memory, memory.buffer.subarray(0, size)]
      if (size <= SMALL_BYTES) return uncounted(Buffer.from(buffer))
      memory = undefined
      return { buffer, release: () => whole.release() }
    }
    throw new ProtocolViolation(`a call has more than ${FRAGMENTS_MAX} fragments`)
  } finally {
    memory?.release()
  }
}

function uncounted(buffer: Buffer): Memory {
  return { buffer, release() {} }
}

async function answer(
  record: Memory,
  client: TcpClient,
  address: string,
  server: OncRpcServer,
): Promise<void> {
  const { clock } = server
  const deadline = clock.mono() + HOLD_MS_MAX
  const timer = clock.after(HOLD_MS_MAX, () => client.close(), 'nfs-call')
  let reserved: Memory | undefined
  const reserve = async (bytes: number) => {
    if (bytes > SMALL_BYTES) reserved = await client.allocate(bytes)
    return reserved?.buffer
  }
  // After the process was stopped, the timer of a retry can run before the timer above.
  const requireTimely = () => {
    if (clock.mono() >= deadline) client.close()
    client.signal.throwIfAborted()
  }
  try {
    const reader = new XdrReader(record.buffer)
    const head = attempt(() => callHead.read(reader))
    if (!head) throw new ProtocolViolation('a record is not an RPC call')
    const call = { client, address, reserve, requireTimely }
    const { body, procedure, result } = await dispatch(head, reader, server, call)
    const writer = new XdrWriter()
    writer.word(0)
    replyHead.write(writer, { xid: head.xid, type: 'reply', body })
    procedure?.result.write(writer, result)
    const parts = writer.finish()
    const size = parts.reduce((sum, part) => sum + part.length, -4)
    parts[0]!.writeUInt32BE(LAST_FRAGMENT + size)
    server.bytes.sent += size
    await client.send(parts)
  } finally {
    timer.cancel()
    record.release()
    reserved?.release()
  }
}

async function dispatch(
  { xid, rpcVersion }: XdrValue<typeof callHead>,
  reader: XdrReader,
  { programs, onOtherVersion }: OncRpcServer,
  call: Omit<OncRpcCall, 'user' | 'identify'>,
): Promise<Reply> {
  if (rpcVersion !== 2) return { body: { kind: 'denied', status: { kind: 'RPC_MISMATCH', low: 2, high: 2 } } }
  const body = attempt(() => callBody.read(reader))
  if (!body) throw new ProtocolViolation('the header of a call is malformed')
  const { flavor, body: credential } = body.credential
  const user = flavor === AuthFlavor.SYS ? attempt(() => authSys.read(new XdrReader(credential))) : undefined
  if (!user && flavor !== AuthFlavor.NONE)
    return { body: { kind: 'denied', status: { kind: 'AUTH_ERROR', why: 'BADCRED' } } }
  const program = programs.get(body.program)
  if (!program) return accepted({ kind: 'PROG_UNAVAIL' })
  if (body.version !== VERSION) {
    onOtherVersion(call.client, body.version)
    return accepted({ kind: 'PROG_MISMATCH', low: VERSION, high: VERSION })
  }
  const procedure = program[body.procedure]
  if (!procedure) return accepted({ kind: 'PROC_UNAVAIL' })
  const bytes = reader.bytes.subarray(reader.position)
  // Some clients send bytes after the arguments. A large record must not, or a READ could hold memory twice.
  const isSmall = reader.bytes.length <= SMALL_BYTES
  const args = attempt(() => (isSmall ? procedure.args.read(reader) : reader.last(procedure.args)))
  if (!args) return accepted({ kind: 'GARBAGE_ARGS' })
  const identify = () => {
    const rest = crc32c(bytes, Math.min(HASHED_BYTES, bytes.length), bytes.length)
    // A credential begins with a stamp, which some kernels change when they repeat a call.
    const parts = [
      Buffer.from(`${body.procedure} ${rest} `),
      credential.subarray(4),
      bytes.subarray(0, HASHED_BYTES),
    ]
    return xid.toString(16).padStart(8, '0') + fingerprint('sha256', Buffer.concat(parts)).slice(0, 24)
  }
  const { client, address, reserve, requireTimely } = call
  const result = await procedure.run(args, { client, address, reserve, requireTimely, user, identify })
  return { body: SUCCESS.body, procedure, result }
}

function accepted(status: XdrValue<typeof acceptance>): Reply {
  return { body: { kind: 'accepted', verifier: NO_AUTH, status } }
}

/** Returns undefined if the input is malformed. */
function attempt<Value>(decode: () => Value): Value | undefined {
  try {
    return decode()
  } catch (error) {
    if (error instanceof XdrError) return undefined
    throw error
  }
}
