/**
 * Sends frames on many connections at the same moment. A connection that got a short response is used again,
 * because 500 logins cost more than most floods. A long response is never read.
 */
import { connect, type Socket } from 'node:net'

export class ConnectionPool {
  readonly #port: number
  readonly #brokerPid: number
  readonly #login: readonly Buffer[]
  readonly #idle = new Set<Socket>()
  /** The writes of the current round. Each is known when its connection has logged in. */
  #writes: Promise<() => void>[] = []

  /** Each new connection first sends the frames of `login`, one after the response to the other. */
  constructor(port: number, brokerPid: number, login: readonly Buffer[]) {
    this.#port = port
    this.#brokerPid = brokerPid
    this.#login = login
  }

  /** Queues a frame for `flush`. Resolves when its response begins, or the connection closes. */
  send(frame: Buffer, signal: AbortSignal): Promise<void> {
    return new Promise(resolve => {
      const write = (socket: Socket) => {
        // A reset leaves no port in TIME_WAIT, of which a long run would need too many.
        const reset = () => socket.destroyed || socket.resetAndDestroy()
        signal.addEventListener('abort', reset)
        socket.once('close', resolve).write(frame)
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
    process.kill(this.#brokerPid, 'SIGSTOP')
    for (const write of writes) write()
    process.kill(this.#brokerPid, 'SIGCONT')
  }

  closeIdle(): void {
    for (const socket of this.#idle) socket.resetAndDestroy()
    this.#idle.clear()
  }

  #take(): Promise<Socket> {
    for (const socket of this.#idle) if (this.#idle.delete(socket)) return Promise.resolve(socket)
    return new Promise((resolve, reject) => {
      const frames = [...this.#login]
      const socket = connect({ host: '127.0.0.1', port: this.#port, noDelay: true })
      const sendNext = () => {
        if (frames.length > 0) socket.once('data', sendNext).write(frames.shift()!)
        else resolve(socket.off('close', fail))
      }
      const fail = () => reject(new Error('the login has failed'))
      socket.on('error', () => {}).on('close', () => this.#idle.delete(socket))
      socket.on('connect', sendNext).on('close', fail)
    })
  }
}
