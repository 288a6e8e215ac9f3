/**
 * Sends frames on many connections at the same moment. A connection that got a short response is used again,
 * because 500 logins cost more than most floods. A long response is never read.
 */

import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'

const PIECE_BYTES = 1 << 20

export interface PoolTarget {
  readonly port: number
  /** The broker's process. */
  readonly pid: number
  readonly usesTls: boolean
}

export class ConnectionPool {
  readonly #target: PoolTarget
  readonly #login: readonly Buffer[]
  readonly #idle = new Set<Socket>()
  /** The writes of the current round. Each is known when its connection has logged in. */
  #writes: Promise<() => void>[] = []

  /** Each new connection first sends the frames of `login`, one after the response to the other. */
  constructor(target: PoolTarget, login: readonly Buffer[]) {
    this.#target = target
    this.#login = login
  }

  /** Queues a frame for `flush`. Resolves when its response begins, or the connection closes. */
  send(frame: Buffer, signal: AbortSignal): Promise<void> {
    return new Promise(resolve => {
      const write = (socket: Socket) => {
        const reset = () => this.#close(socket)
        signal.addEventListener('abort', reset)
        writeInPieces(socket.once('close', resolve), frame)
        socket.once('data', (chunk: Buffer) => {
          resolve()
          if (chunk.length < 4 || chunk.length < 4 + chunk.readInt32BE(0)) return void socket.pause()
          signal.removeEventListener('abort', reset)
          this.#idle.add(socket.off('close', resolve))
        })
      }
      this.#writes.push(this.#take().then(socket => () => write(socket)))
    })
  }

  /** Stops the broker while all connections write, so that it finds their requests in one turn. */
  async flush(): Promise<void> {
    const writes = await Promise.all(this.#writes.splice(0))
    process.kill(this.#target.pid, 'SIGSTOP')
    for (const write of writes) write()
    process.kill(this.#target.pid, 'SIGCONT')
  }

  closeIdle(): void {
    for (const socket of this.#idle) this.#close(socket)
    this.#idle.clear()
  }

  /** A reset leaves no port in TIME_WAIT, of which a long run would need too many. */
  #close(socket: Socket): void {
    if (this.#target.usesTls || socket.destroyed) socket.destroy()
    else socket.resetAndDestroy()
  }

  #take(): Promise<Socket> {
    for (const socket of this.#idle) if (this.#idle.delete(socket)) return Promise.resolve(socket)
    return new Promise((resolve, reject) => {
      const frames = [...this.#login]
      const { port, usesTls } = this.#target
      const address = { host: '127.0.0.1', port, noDelay: true }
      const socket = usesTls ? connectTls({ ...address, rejectUnauthorized: false }) : connect(address)
      const sendNext = () => {
        if (frames.length > 0) socket.once('data', sendNext).write(frames.shift()!)
        else resolve(socket.off('close', fail))
      }
      const fail = () => reject(new Error('the login has failed'))
      socket.on('error', () => {}).on('close', () => this.#idle.delete(socket))
      socket.on(usesTls ? 'secureConnect' : 'connect', sendNext).on('close', fail)
    })
  }
}

/** TLS would encrypt a whole frame at once, and 500 copies of the largest have 45 GB. */
function writeInPieces(socket: Socket, bytes: Buffer): void {
  socket.write(bytes.subarray(0, PIECE_BYTES), error => {
    if (!error && bytes.length > PIECE_BYTES) writeInPieces(socket, bytes.subarray(PIECE_BYTES))
  })
}
