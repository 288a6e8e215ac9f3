/**
 * A message of Protocol Buffers that may be too large for the memory, and its encodings in parts.
 *
 * Encoded messages that follow each other are decoded as one, with their repeated fields joined. So a large
 * message can be sent as a sequence of small ones. Its length precedes it, so the parts are read twice: to
 * measure them, and to send them.
 *
 *     const all = new StreamedMessage<typeof RangeResponse>(async function* () {
 *       for await (const kvs of pages()) yield { kvs }
 *       yield { count }
 *     })
 *
 * Invariants, which the maker of a message keeps:
 * - Each reading yields the same bytes, until the message is released.
 * - A field that is not repeated is in one part. The parts with a repeated field follow each other.
 */
import type { StreamedBytes } from '../../base/rpc.ts'
import { SENT_BYTES_MAX } from '../../base/rpc.ts'
import { fieldNameOf, protobufToJson } from './json-message.ts'
import {
  bytesHeadOf,
  type EncodableMessage,
  encodeMessage,
  type ProtobufField,
  type ProtobufFields,
} from './protobuf-message.ts'

/**
 * Some fields of a message, or the name of one field with a streamed message as its value or next element.
 */
export type MessagePart<F extends ProtobufFields> =
  EncodableMessage<F> | readonly [name: keyof F & string, value: AnyStreamed]

interface AnyStreamed {
  readonly parts: () => AsyncIterable<object>
}

/** A part should have about this size. Only a single large element makes it larger. */
export const PART_BYTES = 256 << 10

export class StreamedMessage<F extends ProtobufFields = ProtobufFields> {
  /** Reads the message from its beginning. A nested message must be the same object in each reading. */
  readonly parts: () => AsyncIterable<MessagePart<F>>
  #release: (() => void) | undefined

  /** `release` frees what keeps the parts readable, such as a snapshot. */
  constructor(parts: () => AsyncIterable<MessagePart<F>>, release?: () => void) {
    this.parts = parts
    this.#release = release
  }

  /**
   * The server calls this when it has sent the outermost message, or has given up. May be called more than
   * once.
   */
  release(): void {
    this.#release?.()
    this.#release = undefined
  }
}

/** A message that is in memory, or streamed. */
export type StreamableMessage<F extends ProtobufFields> = EncodableMessage<F> | StreamedMessage<F>

const sharedParts = new WeakMap<object, Buffer | undefined>()

/** Marks a part that many messages of one type have. All of them then send the same bytes, without a copy. */
export function sharePart<T extends object>(part: T): T {
  sharedParts.set(part, undefined)
  return part
}

function encodePart(fields: ProtobufFields, part: EncodableMessage<ProtobufFields>): Buffer {
  const encoded = sharedParts.get(part) ?? encodeMessage(fields, part)
  if (sharedParts.has(part)) sharedParts.set(part, encoded)
  return encoded
}

/** Returns the encoding of a message. Releasing it releases the message. */
export function encodeStreamed<F extends ProtobufFields>(
  fields: F,
  message: StreamedMessage<F>,
): StreamedBytes {
  const lengths = new Map<AnyStreamed, number>()
  /** A message that stays in memory after it is measured is read only once. */
  let kept: Buffer[] | undefined = []
  let keptBytesMax = 0
  let isReleased = false

  async function measure(fields: ProtobufFields, one: AnyStreamed): Promise<number> {
    let length = 0
    for await (const part of one.parts()) {
      if (isReleased) throw new Error('the message is no longer being read')
      // A transaction can ask for the whole store thousands of times.
      if (length > SENT_BYTES_MAX) break
      if (isNested(part)) {
        kept = undefined
        const field = fields[part[0]]!
        const inner = await measure(fieldsOf(field), part[1])
        length += bytesHeadOf(field, inner).length + inner
        continue
      }
      const encoded = encodePart(fields, part)
      length += encoded.length
      if (length > keptBytesMax) kept = undefined
      kept?.push(encoded)
    }
    lengths.set(one, length)
    return length
  }

  async function* encode(fields: ProtobufFields, one: AnyStreamed): AsyncIterable<Buffer> {
    for await (const part of one.parts()) {
      if (!isNested(part)) yield encodePart(fields, part)
      else {
        const field = fields[part[0]]!
        yield bytesHeadOf(field, lengths.get(part[1])!)
        yield* encode(fieldsOf(field), part[1])
      }
    }
  }

  return {
    measure: bytesMax => {
      keptBytesMax = bytesMax
      return measure(fields, message)
    },
    async *parts() {
      if (kept) yield* kept.splice(0)
      else yield* encode(fields, message)
    },
    release: () => {
      isReleased = true
      message.release()
    },
  }
}

/**
 * Yields the pieces of the text that `protobufToJson` and `JSON.stringify` would make of the whole message.
 */
export async function* streamJson(fields: ProtobufFields, message: AnyStreamed): AsyncIterable<string> {
  let separator = '{'
  /** The repeated field whose array is not closed yet. */
  let openArray: string | undefined
  const begin = (name: string, isArray: boolean) => {
    if (name === openArray) return ','
    const text = `${openArray ? ']' : ''}${separator}"${name}":${isArray ? '[' : ''}`
    separator = ','
    openArray = isArray ? name : undefined
    return text
  }
  for await (const part of message.parts()) {
    if (isNested(part)) {
      const field = fields[part[0]]!
      yield begin(fieldNameOf(part[0], field), field.isRepeated)
      yield* streamJson(fieldsOf(field), part[1])
      continue
    }
    for (const [name, value] of Object.entries(protobufToJson(fields, part))) {
      const text = JSON.stringify(value)
      yield Array.isArray(value) ? begin(name, true) + text.slice(1, -1) : begin(name, false) + text
    }
  }
  yield `${openArray ? ']' : ''}${separator === '{' ? '{' : ''}}`
}

/** Reads a whole message into memory, for a caller in this process, and releases it. */
export async function collectMessage<F extends ProtobufFields>(
  fields: F,
  message: StreamableMessage<F>,
): Promise<EncodableMessage<F>> {
  if (!(message instanceof StreamedMessage)) return message
  try {
    return (await merge(fields, message)) as EncodableMessage<F>
  } finally {
    message.release()
  }
}

async function merge(fields: ProtobufFields, message: AnyStreamed): Promise<Record<string, unknown>> {
  const whole: Record<string, unknown> = {}
  for await (const part of message.parts()) {
    for (const [name, value] of Object.entries(isNested(part) ? await mergeNested(fields, part) : part)) {
      if (value === undefined) continue
      if (!fields[name]!.isRepeated) whole[name] = value
      else if (!whole[name]) whole[name] = value.slice()
      else for (const element of value) (whole[name] as unknown[]).push(element)
    }
  }
  return whole
}

async function mergeNested(fields: ProtobufFields, [name, message]: Nested): Promise<object> {
  const field = fields[name]!
  const inner = await merge(fieldsOf(field), message)
  const value = field.kind === 'encoded' ? encodeMessage(fieldsOf(field), inner) : inner
  return { [name]: field.isRepeated ? [value] : value }
}

type Nested = readonly [name: string, value: AnyStreamed]

function isNested(part: object): part is Nested {
  return Array.isArray(part)
}

function fieldsOf({ fields, json }: ProtobufField): ProtobufFields {
  return fields ?? json!.fields!()
}
