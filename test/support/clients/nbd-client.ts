/**
 * A client of NBD on `Network`, so it also works in a simulation. Requests may overlap. It has its own
 * numbers, so that a wrong one in the server does not go unnoticed.
 *
 * @example
 * const disk = await NbdClient.open(network, { host: 'broker-1', port: 10809 }, 'db/host-a')
 * await disk.write(0, Buffer.from('hello'))
 * await disk.disconnect()
 */
import type { Address, Connection, Network } from '../../../src/base/network.ts'

export const NbdOption = {
  EXPORT_NAME: 1,
  ABORT: 2,
  LIST: 3,
  STARTTLS: 5,
  INFO: 6,
  GO: 7,
  STRUCTURED_REPLY: 8,
  LIST_META_CONTEXT: 9,
  SET_META_CONTEXT: 10,
}
export const NbdCommand = { READ: 0, WRITE: 1, DISC: 2, FLUSH: 3, TRIM: 4, WRITE_ZEROES: 6, BLOCK_STATUS: 7 }

const OPTION_ERRORS = [
  '',
  'ERR_UNSUP',
  'ERR_POLICY',
  'ERR_INVALID',
  'ERR_PLATFORM',
  'ERR_TLS_REQD',
  'ERR_UNKNOWN',
]
const ERRNOS: Record<number, string> = { 1: 'EPERM', 5: 'EIO', 22: 'EINVAL', 28: 'ENOSPC' }
const NOTHING: Buffer = Buffer.alloc(0)

/** `code` is such as EPERM or ERR_POLICY. It is CLOSED if the connection has ended without an answer. */
export class NbdError extends Error {
  readonly code: string

  constructor(code: string, message = '') {
    super(`${code} ${message}`.trim())
    this.code = code
  }
}

/** Encodes an unsigned integer. */
export function be(bytes: 2 | 4 | 8, value: number | bigint): Buffer {
  return Buffer.from(value.toString(16).padStart(2 * bytes, '0'), 'hex')
}

const text = (value: string) => Buffer.concat([be(4, Buffer.byteLength(value)), Buffer.from(value)])

export class NbdClient {
  /** The size and the flags of the export, after `go`. */
  size = 0
  flags = 0
  isClosed = false
  readonly closed: Promise<void>
  readonly #ended = Promise.withResolvers<void>()
  #connection!: Connection
  #chunks: Buffer[] = []
  #buffered = 0
  #wake = () => {}
  #cookie = 0
  readonly #waiting = new Map<number, PromiseWithResolvers<Buffer> & { command: number; length: number }>()

  private constructor() {
    this.closed = this.#ended.promise
  }

  /** Connects, and exchanges the greetings. Options can follow. */
  static async connect(network: Pick<Network, 'connect'>, address: Address, flags = 3): Promise<NbdClient> {
    const client = new NbdClient()
    client.#connection = await network.connect(address, () => ({
      data(bytes) {
        client.#chunks.push(Buffer.from(bytes))
        client.#buffered += bytes.length
        client.#wake()
      },
      drain() {},
      close: () => client.#noteClose(),
    }))
    const greeting = await client.receive(18)
    if (greeting.toString('latin1', 0, 16) !== 'NBDMAGICIHAVEOPT') throw new Error('the greeting is wrong')
    client.send(be(4, flags))
    return client
  }

  /** Connects to an export. `isStructured` asks for structured replies and `base:allocation`. */
  static async open(
    network: Pick<Network, 'connect'>,
    address: Address,
    name: string,
    { isStructured = false } = {},
  ) {
    const client = await NbdClient.connect(network, address)
    try {
      if (isStructured) {
        await client.option(NbdOption.STRUCTURED_REPLY)
        await client.contexts(NbdOption.SET_META_CONTEXT, name, ['base:allocation'])
      }
      await client.go(name)
      return client
    } catch (error) {
      client.destroy()
      throw error
    }
  }

  get isReadOnly(): boolean {
    return (this.flags & 2) !== 0
  }

  sendOption(option: number, data = NOTHING): void {
    this.send(Buffer.from('IHAVEOPT'), be(4, option), be(4, data.length), data)
  }

  /** Sends an option, and returns the data of the replies before its ACK. */
  async option(option: number, data = NOTHING): Promise<Buffer[]> {
    this.sendOption(option, data)
    for (const replies: Buffer[] = []; ;) {
      const head = await this.receive(20)
      if (head.readBigUInt64BE() !== 0x3e889045565a9n || head.readUInt32BE(8) !== option)
        throw new Error('the reply to an option is wrong')
      const [type, body] = [head.readUInt32BE(12), await this.receive(head.readUInt32BE(16))]
      if (type === 1) return replies
      if (type >= 2 ** 31) throw new NbdError(OPTION_ERRORS[type - 2 ** 31]!, String(body))
      replies.push(body)
    }
  }

  async list(): Promise<string[]> {
    return (await this.option(NbdOption.LIST)).map(reply => reply.toString('utf8', 4))
  }

  async contexts(option: number, name: string, queries: readonly string[]): Promise<string[]> {
    const data = Buffer.concat([text(name), be(4, queries.length), ...queries.map(text)])
    return (await this.option(option, data)).map(reply => reply.toString('utf8', 4))
  }

  async info(name: string, option = NbdOption.INFO) {
    const replies = await this.option(option, Buffer.concat([text(name), be(2, 1), be(2, 3)]))
    const [exported, sizes] = [0, 3].map(type => replies.find(reply => reply.readUInt16BE() === type)!)
    const blockSizes = [2, 6, 10].map(at => sizes!.readUInt32BE(at))
    return { size: Number(exported!.readBigUInt64BE(2)), flags: exported!.readUInt16BE(10), blockSizes }
  }

  async go(name: string): Promise<void> {
    const { size, flags } = await this.info(name, NbdOption.GO)
    this.begin(size, flags)
  }

  /** Ends the handshake. Only a test of EXPORT_NAME calls this itself. */
  begin(size: number, flags: number): void {
    this.size = size
    this.flags = flags
    void this.#readReplies().catch(error => {
      for (const { reject } of this.#waiting.values()) reject(error)
      this.#waiting.clear()
      this.destroy()
    })
  }

  read(offset: number, length: number): Promise<Buffer> {
    return this.request(NbdCommand.READ, offset, length)
  }

  async write(offset: number, data: Buffer, flags = 0): Promise<void> {
    await this.request(NbdCommand.WRITE, offset, data.length, flags, Buffer.from(data))
  }

  async flush(): Promise<void> {
    await this.request(NbdCommand.FLUSH, 0, 0)
  }

  async trim(offset: number, length: number): Promise<void> {
    await this.request(NbdCommand.TRIM, offset, length)
  }

  async writeZeroes(offset: number, length: number): Promise<void> {
    await this.request(NbdCommand.WRITE_ZEROES, offset, length)
  }

  async blockStatus(
    offset: number,
    length: number,
    flags = 0,
  ): Promise<{ length: number; hasData: boolean }[]> {
    const body = await this.request(NbdCommand.BLOCK_STATUS, offset, length, flags)
    return Array.from({ length: (body.length - 4) / 8 }, (_, index) => ({
      length: body.readUInt32BE(4 + 8 * index),
      hasData: body.readUInt32BE(8 + 8 * index) === 0,
    }))
  }

  /** Sends any request, and returns the data of its reply. */
  request(
    command: number,
    offset: number | bigint,
    length: number,
    flags = 0,
    data = NOTHING,
  ): Promise<Buffer> {
    if (this.isClosed) return Promise.reject(new NbdError('CLOSED'))
    const answer = { ...Promise.withResolvers<Buffer>(), command, length }
    this.#waiting.set(++this.#cookie, answer)
    this.send(
      be(4, 0x25609513),
      be(2, flags),
      be(2, command),
      be(8, this.#cookie),
      be(8, offset),
      be(4, length),
      data,
    )
    return answer.promise
  }

  /** Sends DISC, and waits until the server closes. With `isHasty`, the client closes at once, like QEMU. */
  async disconnect({ isHasty = false } = {}): Promise<void> {
    this.request(NbdCommand.DISC, 0, 0).catch(() => {})
    if (isHasty) this.#connection.end()
    else await this.closed
  }

  /** Drops the connection without a goodbye. */
  destroy(): void {
    this.#connection.destroy()
    this.#noteClose()
  }

  send(...parts: Buffer[]): void {
    if (!this.isClosed) this.#connection.send([Buffer.concat(parts)])
  }

  /** Returns the next bytes. Call it only during the handshake. */
  async receive(bytes: number): Promise<Buffer> {
    while (this.#buffered < bytes) {
      if (this.isClosed) throw new NbdError('CLOSED')
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
    }
    const all = this.#chunks.length === 1 ? this.#chunks[0]! : Buffer.concat(this.#chunks)
    this.#chunks = all.length > bytes ? [all.subarray(bytes)] : []
    this.#buffered -= bytes
    return all.subarray(0, bytes)
  }

  #noteClose(): void {
    this.isClosed = true
    this.#wake()
    this.#ended.resolve()
  }

  async #readReplies(): Promise<void> {
    for (;;) {
      const head = await this.receive(16)
      const cookie = Number(head.readBigUInt64BE(8))
      const request = this.#waiting.get(cookie)
      if (!request) throw new Error(`the server has answered the unknown request ${cookie}`)
      const fail = (errno: number, message?: string) => request.reject(new NbdError(ERRNOS[errno]!, message))
      if (head.readUInt32BE() === 0x67446698) {
        if (head.readUInt32BE(4) !== 0) fail(head.readUInt32BE(4))
        else request.resolve(await this.receive(request.command === NbdCommand.READ ? request.length : 0))
      } else if (head.readUInt32BE() === 0x668e33ef && head.readUInt16BE(4) === 1) {
        const [type, body] = [
          head.readUInt16BE(6),
          await this.receive((await this.receive(4)).readUInt32BE()),
        ]
        if (type === 0x8001) fail(body.readUInt32BE(), body.toString('utf8', 6))
        else request.resolve(type === 1 ? body.subarray(8) : body)
      } else throw new Error('a reply has a wrong magic, or more than one chunk')
      this.#waiting.delete(cookie)
    }
  }
}
