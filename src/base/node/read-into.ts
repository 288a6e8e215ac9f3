/**
 * Makes sockets read into one buffer that all of them share. Otherwise Node allocates a new buffer for each
 * read. With TLS, that would be one for each 16 KiB, and take half of the time for receiving them.
 *
 * Node offers this (`onread`) only for outgoing connections without TLS, so its internals are used here.
 * Bun and Deno have internals of the same names that behave differently. They get ordinary sockets.
 */
import { Socket, type SocketConstructorOpts } from 'node:net'
import { runsOnNode } from '../runtime.ts'

const BUFFER_BYTES = 64 << 10

type Callback = (length: number) => boolean
interface Internals {
  [field: symbol]: Buffer | Callback
  _handle?: Partial<Handle> | null
}
interface Handle {
  reading: boolean
  readStop(): void
  useUserBuffer(buffer: Buffer): void
}

let shared: { readonly buffer: Buffer; readonly field: symbol; readonly callbackField: symbol } | undefined

/** Returns the handle of a socket, if it is one of Node's that can read into a given buffer. */
function handleOf(socket: Socket): Handle | undefined {
  const { _handle: handle } = socket as unknown as Internals
  return runsOnNode() && handle?.useUserBuffer ? (handle as Handle) : undefined
}

/** Returns whether a socket has the internals of Node, and not those of Bun or Deno. */
export function isNodeSocket(socket: Socket): boolean {
  return handleOf(socket) !== undefined
}

export interface SocketReader {
  readonly buffer: Buffer
  /** Returns how much of the buffer the next read may fill. Called at once, and after each read. */
  readonly nextBytes: () => number
  readonly receive: (bytes: Buffer) => void
}

/**
 * Returns a socket for an accepted connection without TLS that reads into `buffer`. It is a new socket with
 * the handle of the accepted one, or else the accepted one itself. In both cases, it is not paused.
 */
export function readInto(accepted: Socket, { buffer, nextBytes, receive }: SocketReader): Socket {
  const handle = handleOf(accepted)
  if (!handle) return accepted.on('data', receive).resume()
  if (handle.reading) {
    handle.readStop()
    handle.reading = false // otherwise the new socket would not begin to read
  }
  const callback = (length: number) => {
    receive(buffer.subarray(0, length))
    return true
  }
  let window = buffer
  const nextWindow = () => {
    const bytes = nextBytes()
    if (bytes !== window.length) window = buffer.subarray(0, bytes)
    return window
  }
  const onread = { buffer: nextWindow, callback }
  const options = { handle, onread, readable: true, writable: true, manualStart: true }
  const socket = new Socket(options as unknown as SocketConstructorOpts)
  ;(accepted as unknown as Internals)._handle = null
  accepted.destroy()
  // One tick after the first `resume`, Node starts to read, even if the socket was paused in between.
  return socket.once('resume', () => socket.isPaused() && socket.pause())
}

/**
 * Lets a socket pass the bytes that it reads to `receive`, even if it has just been paused. They are valid
 * only during the call. Returns false if this runtime cannot do that.
 */
export function readIntoShared(socket: Socket, receive: (bytes: Buffer) => void): boolean {
  const internals = socket as unknown as Internals
  const handle = handleOf(socket)
  shared ??= findFields()
  if (!shared || !handle) return false
  const { buffer, field, callbackField } = shared
  internals[field] = buffer
  internals[callbackField] = length => {
    receive(buffer.subarray(0, length))
    return true
  }
  handle.useUserBuffer(buffer)
  return true
}

function findFields(): typeof shared {
  const fields = Object.getOwnPropertySymbols(new Socket())
  const field = fields.find(({ description }) => description === 'kBuffer')
  const callbackField = fields.find(({ description }) => description === 'kBufferCb')
  if (!field || !callbackField) return undefined
  return { buffer: Buffer.allocUnsafeSlow(BUFFER_BYTES), field, callbackField }
}
