/**
 * Converts Kafka messages between hex and JSON, for `loggerhead decode` and `loggerhead encode`. Both
 * commands accept either a single message, or many lines with one JSON object each. If a line cannot be
 * converted, the printed line has a field `error`.
 */
import { findAnyMessage } from '../../protocol/catalogue.ts'
import { decode, encode, encoderOf } from '../../protocol/codec.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { type MessageJson, messageFromJson, messageToJson } from '../../protocol/json.ts'
import { DecodeError } from '../../protocol/reader.ts'
import type { AnyMessage } from '../../protocol/schema.ts'
import { EncodeError } from '../../protocol/writer.ts'
import { InputError } from '../failure.ts'
import { parseJsonInput } from '../input.ts'

/**
 * Decodes a message from hex to JSON. If this fails, the function throws an `InputError` that says in one
 * line what is wrong.
 */
export function decodeHexMessage(name: string, version: number, hex: string): MessageJson {
  if (hex.length % 2 === 1 || !/^[0-9a-f]*$/i.test(hex)) throw new InputError('the bytes are not hexadecimal')
  return sayingWhy(() => {
    const message = requireMessage(name)
    return messageToJson(message, version, decode(message, version, Buffer.from(hex, 'hex')))
  })
}

/** Encodes a message from JSON to hex. Throws an `InputError` if this fails. */
export function encodeHexMessage(name: string, version: number, json: MessageJson): string {
  return sayingWhy(() => {
    const message = requireMessage(name)
    encoderOf(message, version) // throws if the version is unknown, before the JSON is checked
    return encode(message, version, messageFromJson(message, version, json)).toString('hex')
  })
}

/**
 * Decodes the message in a line `{"name", "version", "hex"}`. Returns the line with the decoded message in a
 * new field `message`.
 */
export function decodeLine(line: string): string {
  return withAdded(line, 'message', ({ name, version, hex }) => {
    if (typeof hex !== 'string') throw new InputError('hex is missing')
    return decodeHexMessage(requireName(name), requireVersion(version), hex)
  })
}

/**
 * Encodes the message in a line `{"name", "version", "message"}`. Returns the line with the encoded message
 * in a new field `hex`.
 */
export function encodeLine(line: string): string {
  return withAdded(line, 'hex', ({ name, version, message }) => {
    if (message === undefined) throw new InputError('message is missing')
    return encodeHexMessage(requireName(name), requireVersion(version), message)
  })
}

/** Parses the version of a message from a command line. */
export function parseVersion(text: string): number {
  if (!/^\d{1,5}$/.test(text)) throw new InputError(`version ${text} is not a whole number`)
  return Number(text)
}

type Line = Readonly<Record<string, MessageJson>>

function withAdded(text: string, part: 'hex' | 'message', convert: (line: Line) => MessageJson): string {
  let line: Line = {}
  try {
    const json = parseJsonInput<MessageJson>(text)
    if (typeof json !== 'object' || json === null || Array.isArray(json)) {
      throw new InputError('the line is not a JSON object')
    }
    line = json as Line
    return JSON.stringify({ ...line, [part]: convert(line) })
  } catch (error) {
    if (!(error instanceof InputError)) throw error
    const { [part]: _, ...rest } = line
    return JSON.stringify({ ...rest, error: error.message })
  }
}

function requireMessage(name: string): AnyMessage {
  const message = findAnyMessage(name)
  if (!message) throw new InputError(`there is no message ${name}; expected a name such as FetchRequest`)
  return message
}

function requireName(name: MessageJson | undefined): string {
  if (typeof name !== 'string') throw new InputError('name is missing')
  return name
}

function requireVersion(version: MessageJson | undefined): number {
  if (typeof version !== 'number' || !Number.isInteger(version)) throw new InputError('version is missing')
  return version
}

function sayingWhy<T>(convert: () => T): T {
  try {
    return convert()
  } catch (error) {
    const isForeseen =
      error instanceof DecodeError || error instanceof EncodeError || error instanceof KafkaError
    throw isForeseen ? new InputError(error.message) : error
  }
}
