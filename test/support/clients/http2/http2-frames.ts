/**
 * Reads and builds the frames of HTTP/2 (RFC 9113) for the clients of tests. A frame begins with its length,
 * its type, its flags and the number of its stream.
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

const FRAME_HEADER_BYTES = 9
/** Largest frame that each side accepts if it has not announced another size. */
export const FRAME_BYTES_MAX = 16_384
/** The windows before a side has announced others. */
export const FIRST_WINDOW = 65_535
export const WINDOW_MAX = 2 ** 31 - 1

type ReceiveFrame = (type: number, flags: number, stream: number, payload: Buffer) => void

/** Cuts the bytes of a server into frames. */
export class FrameReader {
  readonly #receive: ReceiveFrame
  #rest: Buffer = Buffer.alloc(0)

  constructor(receive: ReceiveFrame) {
    this.#receive = receive
  }

  read(received: Buffer): void {
    let bytes = Buffer.concat([this.#rest, received])
    while (bytes.length >= FRAME_HEADER_BYTES) {
      const end = FRAME_HEADER_BYTES + bytes.readUIntBE(0, 3)
      if (end > bytes.length) break
      this.#receive(bytes[3]!, bytes[4]!, bytes.readUInt32BE(5), bytes.subarray(FRAME_HEADER_BYTES, end))
      bytes = bytes.subarray(end)
    }
    this.#rest = bytes
  }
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
