/**
 * Reads and builds the frames of HTTP/2 (RFC 9113). A frame begins with its length, its type, its flags and
 * the number of its stream.
 */

export const FrameType = {
  DATA: 0,
  HEADERS: 1,
  PRIORITY: 2,
  RST_STREAM: 3,
  SETTINGS: 4,
  PUSH_PROMISE: 5,
  PING: 6,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9,
} as const

export const Flag = { ACK: 0x1, END_STREAM: 0x1, END_HEADERS: 0x4, PADDED: 0x8, PRIORITY: 0x20 } as const

export const Setting = {
  HEADER_TABLE_SIZE: 1,
  ENABLE_PUSH: 2,
  MAX_CONCURRENT_STREAMS: 3,
  INITIAL_WINDOW_SIZE: 4,
  MAX_FRAME_SIZE: 5,
  MAX_HEADER_LIST_SIZE: 6,
} as const

export const Http2Error = {
  NO_ERROR: 0,
  PROTOCOL_ERROR: 1,
  INTERNAL_ERROR: 2,
  FLOW_CONTROL_ERROR: 3,
  STREAM_CLOSED: 5,
  FRAME_SIZE_ERROR: 6,
  REFUSED_STREAM: 7,
  CANCEL: 8,
  COMPRESSION_ERROR: 9,
  ENHANCE_YOUR_CALM: 11,
} as const

/** Thrown if the client breaks the rules of the protocol, so that the connection must end. */
export class ConnectionError extends Error {
  override name = 'ConnectionError'
  readonly code: number

  constructor(code: number) {
    super(`error ${code} of HTTP/2`)
    this.code = code
  }
}

/** The bytes that every client sends first. */
const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
const FRAME_HEADER_BYTES = 9
/** Largest frame that each side accepts if it has not announced another size. */
export const FRAME_BYTES_MAX = 16_384
/** The windows before a side has announced others. */
export const FIRST_WINDOW = 65_535
export const WINDOW_MAX = 2 ** 31 - 1

/** For each type of frame: whether it has a stream, and the length of its payload, if these are fixed. */
const shapes: Readonly<Record<number, readonly [hasStream: boolean | undefined, length?: number]>> = {
  [FrameType.DATA]: [true],
  [FrameType.HEADERS]: [true],
  [FrameType.PRIORITY]: [true, 5],
  [FrameType.RST_STREAM]: [true, 4],
  [FrameType.SETTINGS]: [false],
  [FrameType.PING]: [false, 8],
  [FrameType.GOAWAY]: [false],
  [FrameType.WINDOW_UPDATE]: [undefined, 4],
}

/** The payload is valid only during the call. */
export type ReceiveFrame = (type: number, flags: number, stream: number, payload: Buffer) => void

/** Cuts the received bytes into frames. Copies only the frames that arrive in several parts. */
export class FrameReader {
  readonly #receive: ReceiveFrame
  /** Number of bytes of the preface that have arrived. */
  #prefaceBytes = 0
  /** A frame whose end has not arrived yet, or only its header as long as its length is unknown. */
  #partial: Buffer | undefined
  #partialBytes = 0

  constructor(receive: ReceiveFrame) {
    this.#receive = receive
  }

  /** Delivers frames while `mayGoOn` returns true. Returns the number of bytes that it has taken. */
  read(received: Buffer, mayGoOn: () => boolean): number {
    let at = this.#readPreface(received)
    while (at < received.length && mayGoOn()) {
      const end = this.#partial ? undefined : endOfFrame(received, at)
      if (end === undefined || end > received.length) {
        at = this.#collect(received, at)
      } else {
        this.#deliver(received.subarray(at, end))
        at = end
      }
    }
    return at
  }

  /** Returns the position after the preface. */
  #readPreface(received: Buffer): number {
    const from = this.#prefaceBytes
    const length = Math.min(received.length, PREFACE.length - from)
    if (length === 0) return 0
    if (!received.subarray(0, length).equals(PREFACE.subarray(from, from + length)))
      throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    this.#prefaceBytes += length
    return length
  }

  /** Adds bytes to the partial frame, and delivers it if it is complete. Returns the position after them. */
  #collect(received: Buffer, at: number): number {
    this.#partial ??= Buffer.allocUnsafe(FRAME_HEADER_BYTES)
    const copied = received.copy(this.#partial, this.#partialBytes, at)
    this.#partialBytes += copied
    if (this.#partialBytes < this.#partial.length) return at + copied
    const end = endOfFrame(this.#partial, 0)!
    if (end > this.#partial.length) {
      const whole = Buffer.allocUnsafe(end)
      this.#partial.copy(whole)
      this.#partial = whole
    } else {
      const frame = this.#partial
      this.#partial = undefined
      this.#partialBytes = 0
      this.#deliver(frame)
    }
    return at + copied
  }

  #deliver(frame: Buffer): void {
    const stream = frame.readUInt32BE(5) & 0x7fff_ffff
    const payload = frame.subarray(FRAME_HEADER_BYTES)
    const shape = shapes[frame[3]!]
    if (shape?.[0] === (stream === 0)) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    if (payload.length !== (shape?.[1] ?? payload.length))
      throw new ConnectionError(Http2Error.FRAME_SIZE_ERROR)
    this.#receive(frame[3]!, frame[4]!, stream, payload)
  }
}

/** Returns the position after a frame, or undefined if its header is not complete. */
function endOfFrame(bytes: Buffer, at: number): number | undefined {
  if (bytes.length - at < FRAME_HEADER_BYTES) return undefined
  const length = bytes.readUIntBE(at, 3)
  if (length > FRAME_BYTES_MAX) throw new ConnectionError(Http2Error.FRAME_SIZE_ERROR)
  return at + FRAME_HEADER_BYTES + length
}

/** Returns the beginning of a frame, up to its payload. */
export function frameHeader(type: number, flags: number, stream: number, length: number): Buffer {
  const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES)
  writeFrameHeader(header, 0, type, flags, stream, length)
  return header
}

function writeFrameHeader(
  to: Buffer,
  at: number,
  type: number,
  flags: number,
  stream: number,
  length: number,
) {
  to[at] = length >> 16
  to[at + 1] = length >> 8
  to[at + 2] = length
  to[at + 3] = type
  to[at + 4] = flags
  to.writeUInt32BE(stream, at + 5)
}

/** Returns a frame with a copy of its payload. */
export function frameOf(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.length)
  writeFrameHeader(frame, 0, type, flags, stream, payload.length)
  frame.set(payload, FRAME_HEADER_BYTES)
  return frame
}

/** Returns a frame whose payload is one number, such as WINDOW_UPDATE or RST_STREAM. */
export function numberFrame(type: number, stream: number, value: number): Buffer {
  const payload = Buffer.allocUnsafe(4)
  payload.writeUInt32BE(value)
  return frameOf(type, 0, stream, payload)
}

export function settingsFrame(settings: readonly (readonly [setting: number, value: number])[]): Buffer {
  const payload = Buffer.allocUnsafe(6 * settings.length)
  for (const [index, [setting, value]] of settings.entries()) {
    payload.writeUInt16BE(setting, 6 * index)
    payload.writeUInt32BE(value, 6 * index + 2)
  }
  return frameOf(FrameType.SETTINGS, 0, 0, payload)
}
