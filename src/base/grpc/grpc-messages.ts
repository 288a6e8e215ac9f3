/** Cuts the bytes of a request into the messages of gRPC, and frames those of a response. */
import { lastingCopyOf } from '../buffer-pool.ts'
import { SENT_BYTES_MAX } from '../rpc.ts'

/** The status codes of gRPC that the server itself uses. */
export const Status = {
  OK: 0,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  RESOURCE_EXHAUSTED: 8,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
} as const

/** An error with the status code that the client receives. */
export class GrpcError extends Error {
  override name = 'GrpcError'
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

/** A message begins with a byte that says whether it is compressed, and with its length. */
export const PREFIX_BYTES = 5

const NOTHING = Buffer.alloc(0)

/** Collects bytes. The memory for them doubles, so that small parts cost little. */
export class GrowingBuffer {
  bytes: Buffer = NOTHING
  #memory: Buffer = NOTHING

  /** Adds a copy of the bytes, and returns all. */
  append(more: Buffer): Buffer {
    const length = this.bytes.length + more.length
    if (length > this.#memory.length) {
      this.#memory = Buffer.allocUnsafeSlow(Math.max(length, 2 * this.#memory.length))
      this.bytes.copy(this.#memory)
    }
    more.copy(this.#memory, this.bytes.length)
    this.bytes = this.#memory.subarray(0, length)
    return this.bytes
  }
}

export class MessageReader {
  readonly #bytesMax: number
  /** The beginning of the next message. */
  #held: GrowingBuffer | undefined

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Size of the unfinished message with its prefix, as far as it is known. Zero if all are complete. */
  get unfinishedBytes(): number {
    if (!this.#held) return 0
    const { bytes } = this.#held
    return PREFIX_BYTES + (bytes.length < PREFIX_BYTES ? 0 : bytes.readUInt32BE(1))
  }

  /** Returns the messages that are complete now. Throws if one is too large or compressed. */
  read(received: Buffer): Buffer[] {
    const bytes = this.#held?.append(received) ?? received
    const messages: Buffer[] = []
    let at = 0
    while (bytes.length - at >= PREFIX_BYTES) {
      const length = lengthAt(bytes, at, this.#bytesMax)
      const start = at + PREFIX_BYTES
      if (start + length > bytes.length) break
      messages.push(lastingCopyOf(bytes.subarray(start, start + length)))
      at = start + length
    }
    if (at > 0) this.#held = undefined
    if (at < bytes.length && !this.#held) {
      this.#held = new GrowingBuffer()
      this.#held.append(bytes.subarray(at))
    }
    return messages
  }
}

function lengthAt(bytes: Buffer, at: number, bytesMax: number): number {
  if (bytes[at] !== 0)
    throw new GrpcError(Status.INTERNAL, 'grpc: compressed flag set with identity or empty encoding')
  const length = bytes.readUInt32BE(at + 1)
  if (length <= bytesMax) return length
  const text = `grpc: received message larger than max (${length} vs. ${bytesMax})`
  throw new GrpcError(Status.RESOURCE_EXHAUSTED, text)
}

/** Returns a message with the prefix of gRPC. */
export function frameMessage(message: Buffer): Buffer {
  const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length)
  framed[0] = 0
  framed.writeUInt32BE(message.length, 1)
  framed.set(message, PREFIX_BYTES)
  return framed
}

/** Throws if a message is so large that no client could take it. */
export function requireSendable(length: number): void {
  if (length <= SENT_BYTES_MAX) return
  const text = `grpc: trying to send message larger than max (${length} vs. ${SENT_BYTES_MAX})`
  throw new GrpcError(Status.RESOURCE_EXHAUSTED, text)
}

/** Returns the prefix of a message. */
export function prefixOf(length: number): Buffer {
  const prefix = Buffer.allocUnsafe(PREFIX_BYTES)
  prefix[0] = 0
  prefix.writeUInt32BE(length, 1)
  return prefix
}
