/**
 * The bare servers of the load generator (`load/bare-writes.go`, `load/bare-reads.go`), written for Node.
 * They show what any broker in Node can reach that has one event loop, and never blocks it on the disk:
 * sockets are served by that loop, and files by the thread pool. The rest of the distance is Loggerhead's own
 * work.
 *
 *     node node-server.ts writes PORT FILE [FOLLOWER_PORT…]
 *     node node-server.ts reads PORT FILE      FILE has batches of one size, from offset 0 on
 */
import { constants, fstatSync, fsyncSync, openSync, read, readSync, write, writeSync } from 'node:fs'
import { crc32c } from '../../src/base/crc32c.ts'
import type { Connection, ConnectionEvents } from '../../src/base/network.ts'
import { NodeNetwork } from '../../src/base/node/node-network.ts'

const PAGE_BYTES = 4 << 10
const RING_BYTES = 64 << 20
const FETCH_BYTES_MAX = 1 << 20
/** The API key of a commit that a leader sends. */
const APPEND = -1
const LIST_OFFSETS = 2
const ACK_BYTES = 8

const [mode, port, path, ...followerPorts] = process.argv.slice(2)
const network = new NodeNetwork()
const addressOf = (text: string) => ({ host: '127.0.0.1', port: Number(text) })
const quiet = { drain() {}, close() {} }

/** Calls `onFrame` for each request. The frame is valid only during the call. */
function framed(onFrame: (frame: Buffer) => void): ConnectionEvents {
  let unread: Buffer | undefined
  const data = (chunk: Buffer) => {
    const bytes = unread ? Buffer.concat([unread, chunk]) : chunk
    let at = 0
    while (at + 4 <= bytes.length && at + 4 + bytes.readInt32BE(at) <= bytes.length) {
      const frame = bytes.subarray(at, at + 4 + bytes.readInt32BE(at))
      at += frame.length
      onFrame(frame)
    }
    unread = at < bytes.length ? Buffer.from(bytes.subarray(at)) : undefined
  }
  return { ...quiet, data }
}

function int(bytes: 2 | 4 | 8, value: number): Buffer {
  const buffer = Buffer.alloc(8)
  buffer.writeBigInt64BE(BigInt(value))
  return buffer.subarray(8 - bytes)
}

/** Returns the beginning of a response whose last `moreBytes` follow separately. */
function response(fields: readonly Buffer[], moreBytes = 0): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(8), ...fields])
  bytes.writeInt32BE(bytes.length - 4 + moreBytes)
  return bytes
}

/** One topic with one partition that has no error. The generator does not compare names. */
const PARTITION = [int(4, 1), int(2, 0), int(4, 1), int(4, 0), int(2, 0)]
const PRODUCED = response([...PARTITION, int(8, 0), int(8, -1), int(8, 0), int(4, 0)])
const APPENDED = response([])

/** The responses that one connection gets for one commit. */
interface Waiting {
  connection: Connection
  responses: Buffer[]
}

/** Writes all requests that have arrived with one synced write. Answers when a follower has them too. */
class BareWriter {
  readonly #fd: number
  readonly #followers: Connection[] = []
  readonly #buffers = [Buffer.alloc(4 << 20), Buffer.alloc(4 << 20)]
  #used = 6 // the size and the API key
  #waiting: Waiting[] = []
  readonly #unanswered: Waiting[][] = []
  readonly #commits = { synced: 0, replicated: Infinity, answered: 0 }
  #position = 0
  #isBusy = false

  constructor(file: string) {
    const plain = openSync(file, 'w')
    for (let at = 0; at < RING_BYTES; at += PAGE_BYTES) writeSync(plain, this.#buffers[0]!, 0, PAGE_BYTES)
    fsyncSync(plain)
    this.#fd = openSync(file, constants.O_WRONLY | constants.O_DSYNC)
  }

  async addFollower(followerPort: string): Promise<void> {
    let received = 0
    const data = ({ length }: Buffer) => {
      received += length
      this.#commits.replicated = Math.max(this.#commits.replicated, Math.floor(received / ACK_BYTES))
      this.#answer()
    }
    this.#commits.replicated = 0
    await network.connect(addressOf(followerPort), connection => {
      this.#followers.push(connection)
      return { ...quiet, data }
    })
  }

  add(connection: Connection, request: Buffer): void {
    crc32c(request, 0, request.length)
    this.#buffers[0]!.set(request, this.#used)
    this.#used += request.length
    if (this.#waiting.at(-1)?.connection !== connection) this.#waiting.push({ connection, responses: [] })
    this.#waiting.at(-1)!.responses.push(request.readInt16BE(4) === APPEND ? APPENDED : PRODUCED)
    this.#schedule()
  }

  #schedule(): void {
    if (this.#isBusy || this.#waiting.length === 0) return
    this.#isBusy = true
    setImmediate(() => this.#commit())
  }

  #commit(): void {
    const buffer = this.#buffers.reverse()[1]!
    buffer.writeInt32BE(this.#used - 4)
    buffer.writeInt16BE(APPEND, 4)
    if (this.#followers.length > 0) {
      const frame = [Buffer.from(buffer.subarray(0, this.#used))]
      for (const follower of this.#followers) follower.send(frame)
    }
    const length = Math.ceil(this.#used / PAGE_BYTES) * PAGE_BYTES
    if (this.#position + length > RING_BYTES) this.#position = 0
    write(this.#fd, buffer, 0, length, this.#position, error => {
      if (error) throw error
      this.#commits.synced++
      this.#isBusy = false
      this.#schedule()
      setImmediate(() => this.#answer())
    })
    this.#position += length
    this.#unanswered.push(this.#waiting)
    this.#waiting = []
    this.#used = 6
  }

  #answer(): void {
    const commits = this.#commits
    for (; commits.answered < Math.min(commits.synced, commits.replicated); commits.answered++)
      for (const { connection, responses } of this.#unanswered.shift()!) connection.send(responses)
  }
}

/** Serves one consumer. Reads and checks the next piece while the consumer receives the last one. */
function bareReader(connection: Connection, fd: number): ConnectionEvents {
  const header = Buffer.alloc(61)
  readSync(fd, header, 0, header.length, 0)
  const [batchBytes, records] = [12 + header.readInt32BE(8), header.readInt32BE(57)]
  const batches = fstatSync(fd).size / batchBytes
  const buffers = [Buffer.alloc(FETCH_BYTES_MAX), Buffer.alloc(FETCH_BYTES_MAX)]
  const readFrom = (first: number) => {
    const count = Math.min(batches - first, Math.floor(FETCH_BYTES_MAX / batchBytes))
    const piece = buffers.reverse()[0]!.subarray(0, count * batchBytes)
    const { promise, resolve } = Promise.withResolvers<Buffer>()
    read(fd, piece, 0, piece.length, first * batchBytes, error => {
      if (error) throw error
      crc32c(piece, 0, piece.length)
      resolve(piece)
    })
    return { first, next: (first + count) % batches, promise }
  }
  let ahead = readFrom(0)
  return framed(async request => {
    if (request.readInt16BE(4) === LIST_OFFSETS) {
      const offset = request.readBigInt64BE(request.length - 8) === -1n ? batches * records : 0
      connection.send([response([int(4, 0), ...PARTITION, int(8, -1), int(8, offset)])])
      return
    }
    const first = Number(request.readBigInt64BE(request.length - 26)) / records
    if (first !== ahead.first) ahead = readFrom(first)
    const piece = await ahead.promise
    ahead = readFrom(ahead.next)
    const marks = [Buffer.alloc(24), int(4, 0), int(4, -1), int(4, piece.length)]
    connection.send([response([Buffer.alloc(10), ...PARTITION, ...marks], piece.length), piece])
  })
}

if (mode === 'reads') {
  const fd = openSync(path!, 'r')
  await network.listen(addressOf(port!), connection => bareReader(connection, fd))
} else {
  const writer = new BareWriter(path!)
  for (const followerPort of followerPorts) await writer.addFollower(followerPort)
  await network.listen(addressOf(port!), connection => framed(request => writer.add(connection, request)))
}
