/**
 * A client of NFSv3 and MOUNT on any `Network`. It repeats nothing by itself: a test chooses the xid, and can
 * send the same call to another broker.
 *
 *     const nfs = await NfsClient.connect(network, { host: 'broker-1', port: 2049 })
 *     const root = await nfs.mount('/uploads')
 *     const { handle } = await nfs.call('MKDIR', { handle: root, name: 'a', changes: { mode: 0o755 } })
 */
import type { Address, Connection, Network } from '../../../src/base/network.ts'
import {
  AuthFlavor,
  authSys,
  callBody,
  callHead,
  LAST_FRAGMENT,
  MOUNT,
  NFS,
  type NfsStatus,
  replyHead,
} from '../../../src/services/files/nfs/messages.ts'
import { type Xdr, XdrReader, type XdrValue, XdrWriter } from '../../../src/services/files/nfs/xdr.ts'

const PROCEDURES = { ...MOUNT.procedures, ...NFS.procedures }
export type ProcedureName = keyof typeof PROCEDURES
export type ArgsOf<Name extends ProcedureName> = XdrValue<(typeof PROCEDURES)[Name]['args']>
type OutcomeOf<Name extends ProcedureName> = XdrValue<(typeof PROCEDURES)[Name]['result']>
export type ResultOf<Name extends ProcedureName> = Exclude<OutcomeOf<Name>, NfsStatus>

export interface CallOptions {
  /** The default counts up on each connection, from a start that depends on its address and port. */
  xid?: number
  /** The default is user 0 in group 0. Null means AUTH_NONE. */
  user?: Partial<XdrValue<typeof authSys>> | null
  /** Replaces fields of the header, for calls that the server must refuse. */
  header?: Partial<XdrValue<typeof callBody> & { rpcVersion: number }>
}

/** An error of NFS, such as NOENT, or of RPC, such as PROG_UNAVAIL. It is the whole message too. */
export class NfsError extends Error {
  override name = 'NfsError'
  readonly status: string

  constructor(status: string) {
    super(status)
    this.status = status
  }
}

export function encodeXdr<Value>(type: Xdr<Value>, value: Value): Buffer {
  const writer = new XdrWriter()
  type.write(writer, value)
  return Buffer.concat(writer.finish())
}

/** Returns a call without its record mark. */
export function encodeCall<Name extends ProcedureName>(
  name: Name,
  args: ArgsOf<Name>,
  options: CallOptions = {},
): Buffer {
  const { xid = 1, user, header } = options
  const { program, procedures } = name in NFS.procedures ? NFS : MOUNT
  const verifier = { flavor: AuthFlavor.NONE, body: Buffer.alloc(0) }
  const body = encodeXdr(authSys, { stamp: 0, machine: 'test', uid: 0, gid: 0, gids: [], ...user })
  const credential = user === null ? verifier : { flavor: AuthFlavor.SYS, body }
  const procedure = Object.keys(procedures).indexOf(name)
  return Buffer.concat([
    encodeXdr(callHead, { xid, type: 'call', rpcVersion: header?.rpcVersion ?? 2 }),
    encodeXdr(callBody, { program, version: 3, procedure, credential, verifier, ...header }),
    encodeXdr(PROCEDURES[name].args as Xdr<unknown>, args),
  ])
}

/** Puts the record mark before a fragment. */
export function marked(fragment: Buffer, isLast = true): Buffer {
  const mark = Buffer.alloc(4)
  mark.writeUInt32BE((isLast ? LAST_FRAGMENT : 0) + fragment.length)
  return Buffer.concat([mark, fragment])
}

export class NfsClient {
  /** The user of calls that name none. */
  user: CallOptions['user']
  isClosed = false
  #connection!: Connection
  #xid = 0
  #received = Buffer.alloc(0)
  readonly #waiting = new Map<number, PromiseWithResolvers<Buffer>>()

  static async connect(network: Pick<Network, 'connect'>, address: Address): Promise<NfsClient> {
    const client = new NfsClient()
    const events = { data: (bytes: Buffer) => client.#receive(bytes), drain() {}, close: () => client.#end() }
    client.#connection = await network.connect(address, () => events)
    const { host, port } = client.#connection.local
    client.#xid =
      Math.imul(Buffer.from(host).reduce((sum, byte) => (sum * 31 + byte) | 0, 0) + port, 0x9e3779b1) >>> 0
    return client
  }

  /** Rejects with an `NfsError`, or with another error if the connection closes first. */
  async call<Name extends ProcedureName>(
    name: Name,
    args: ArgsOf<Name>,
    options: CallOptions = {},
  ): Promise<ResultOf<Name>> {
    const { xid = this.nextXid(), user = this.user } = options
    const call = encodeCall(name, args, { ...options, xid, ...(user !== undefined && { user }) })
    const reader = await this.exchange(xid, marked(call))
    const outcome = reader.last(PROCEDURES[name].result as Xdr<unknown>)
    if (typeof outcome === 'string') throw new NfsError(outcome)
    return outcome as ResultOf<Name>
  }

  /** Sends any bytes, and returns the results in the answer with an xid. */
  async exchange(xid: number, bytes: Buffer): Promise<XdrReader> {
    if (this.isClosed) throw new Error('the connection has closed')
    const answer = Promise.withResolvers<Buffer>()
    this.#waiting.set(xid, answer)
    this.#connection.send([bytes])
    const reader = new XdrReader(await answer.promise)
    const { status } = replyHead.read(reader).body
    if (status.kind !== 'SUCCESS') throw Object.assign(new NfsError(status.kind), status)
    return reader
  }

  nextXid(): number {
    this.#xid = (this.#xid + 1) >>> 0
    return this.#xid
  }

  async mount(path: string): Promise<Buffer> {
    return (await this.call('MNT', { path })).handle
  }

  /** Creates a file that must not exist, and returns its handle. */
  async create(directory: Buffer, name: string, mode = 0o644): Promise<Buffer> {
    const how = { kind: 'guarded', changes: { mode } } as const
    return (await this.call('CREATE', { handle: directory, name, how })).handle!
  }

  write(handle: Buffer, offset: number, data: Buffer, options?: CallOptions): Promise<ResultOf<'WRITE'>> {
    return this.call('WRITE', { handle, offset, count: data.length, stability: 'UNSTABLE', data }, options)
  }

  /** Returns all entries of a directory, also `.` and `..`. */
  async list(handle: Buffer, maxCount = 8_192): Promise<ResultOf<'READDIRPLUS'>['entries']> {
    const all: ResultOf<'READDIRPLUS'>['entries'][number][] = []
    for (;;) {
      const position = { handle, cookie: all.at(-1)?.cookie ?? 0, verifier: Buffer.alloc(8) }
      const { entries, isEnd } = await this.call('READDIRPLUS', { ...position, dirCount: maxCount, maxCount })
      all.push(...entries)
      if (isEnd) return all
    }
  }

  stopReading(): void {
    this.#connection.pause()
  }

  close(): void {
    this.#connection.destroy()
    this.#end()
  }

  #receive(bytes: Buffer): void {
    this.#received = Buffer.concat([this.#received, bytes])
    while (this.#received.length >= 4) {
      const end = 4 + this.#received.readUInt32BE() - LAST_FRAGMENT
      if (this.#received.length < end) return
      const xid = this.#received.readUInt32BE(4)
      this.#waiting.get(xid)?.resolve(this.#received.subarray(4, end))
      this.#waiting.delete(xid)
      this.#received = this.#received.subarray(end)
    }
  }

  #end(): void {
    this.isClosed = true
    for (const { reject } of this.#waiting.values()) reject(new Error('the connection has closed'))
    this.#waiting.clear()
  }
}
