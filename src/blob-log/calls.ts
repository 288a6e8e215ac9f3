/**
 * The messages with which a broker uses a blob log on another one:
 *
 *     length of the JSON (4) │ JSON │ the bytes of the property `data`, if the value has it
 */
import { packJson, unpackJson } from '../base/json/json-frame.ts'
import { errorName, KafkaError } from '../protocol/errors.ts'
import { CommandError } from './blob-log.ts'
import type { CommandTicket } from './receipts.ts'

/** `reader` is a random id that the caller has chosen. A query without one gets a view of its own. */
export type BlobRequest =
  | { readonly type: 'write'; readonly name: string; readonly ticket?: CommandTicket | undefined }
  | { readonly type: 'read'; readonly name: string; readonly reader?: string }
  | { readonly type: 'open' | 'close'; readonly reader: string }
  | { readonly type: 'usage' | 'free' }
  | { readonly type: 'refill'; readonly bytesMax: number }

/** An error keeps its message, which the link between brokers would drop. */
interface ResponseHead {
  readonly refusal?: Pick<CommandError, 'code' | 'message' | 'details'>
  readonly error?: Pick<KafkaError, 'code' | 'message'>
}

export function encodeBlobRequest(topicId: string, request: BlobRequest, input: unknown): Buffer {
  return encode({ ...request, topicId }, input)
}

export function decodeBlobRequest(bytes: Buffer): {
  head: BlobRequest & { topicId: string }
  value: unknown
} {
  return decode(bytes)
}

export async function encodeBlobResponse(outcome: Promise<unknown>): Promise<Buffer> {
  try {
    return encode({}, await outcome)
  } catch (error) {
    if (error instanceof KafkaError) return encode({ error: { code: error.code, message: error.message } })
    if (!(error instanceof CommandError)) throw error
    return encode({ refusal: { code: error.code, message: error.message, details: error.details } })
  }
}

/** Returns the output of a call, or throws its error. */
export function decodeBlobResponse(bytes: Buffer): unknown {
  const { head, value } = decode<ResponseHead>(bytes)
  if (head.refusal) throw new CommandError(head.refusal.code, head.refusal.message, head.refusal.details)
  if (head.error)
    throw new KafkaError(errorName(head.error.code) ?? 'UNKNOWN_SERVER_ERROR', head.error.message)
  return value
}

function encode(head: object, value?: unknown): Buffer {
  const { data, into } = (value ?? {}) as { data?: Buffer; into?: Buffer }
  const rest = data || into ? { ...(value as object), data: undefined, into: undefined } : value
  return packJson({ head, value: rest, hasData: data !== undefined }, data)
}

function decode<Head>(bytes: Buffer): { head: Head; value: unknown } {
  const { json, payload } = unpackJson(bytes)
  const { head, value, hasData } = JSON.parse(json)
  return { head, value: hasData ? { ...value, data: payload } : value }
}
