/** Cuts the bytes of a request into the messages of gRPC, and frames those of a response. */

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

export class MessageReader {
  readonly #bytesMax: number
  #held: Buffer = NOTHING
  #heldBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Whether all messages are complete. */
  get isEmpty(): boolean {
    return this.#heldBytes === 0
  }

  /** Returns the messages that are complete now. Throws if one is too large or compressed. */
  read(received: Buffer): Buffer[] {
    const bytes = this.#heldBytes === 0 ? received : this.#join(received)
    const messages: Buffer[] = []
    let at = 0
    while (bytes.length - at >= PREFIX_BYTES) {
      const length = lengthAt(bytes, at, this.#bytesMax)
      const start = at + PREFIX_BYTES
      if (start + length > bytes.length) break
      messages.push(Buffer.from(bytes.subarray(start, start + length)))
      at = start + length
    }
    if (at === bytes.length) {
      this.#held = NOTHING
      this.#heldBytes = 0
    } else if (bytes === received || at > 0) this.#hold(bytes.subarray(at))
    return messages
  }

  /** Adds bytes to those that are held. The memory for them doubles, so that small parts cost little. */
  #join(received: Buffer): Buffer {
    const length = this.#heldBytes + received.length
    if (length > this.#held.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(length, 2 * this.#held.length))
      this.#held.copy(larger, 0, 0, this.#heldBytes)
      this.#held = larger
    }
    received.copy(this.#held, this.#heldBytes)
    this.#heldBytes = length
    return this.#held.subarray(0, length)
  }

  #hold(rest: Buffer): void {
    this.#held = Buffer.from(rest)
    this.#heldBytes = rest.length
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
  return Buffer.concat([prefixOf(message), message])
}

/** Returns the prefix of a message. */
export function prefixOf({ length }: Buffer): Buffer {
  const prefix = Buffer.allocUnsafe(PREFIX_BYTES)
  prefix[0] = 0
  prefix.writeUInt32BE(length, 1)
  return prefix
}
