/** The methods with which a broker uses the replica of a blob log on another one. */
import { jsonCodec, type PeerCodec, type PeerErrorCodec, peerMethod } from '../protocol/peer-method.ts'
import { type BlobUsage, CommandError } from './blob-log.ts'
import type { CommandTicket } from './receipts.ts'

/** A command or a query of a `BlobMachine`. */
export interface BlobOperation {
  readonly name: string
  readonly input: unknown
  readonly ticket?: CommandTicket | undefined
  /** The id of an open view. A query without one gets a view of its own. */
  readonly reader?: string
}

const flatCodec = jsonCodec<BlobOperation & { data?: Buffer | undefined }>('data')

/** Keeps the buffers of an input out of the JSON: `data` follows it, and `into` stays with the caller. */
const operationCodec: PeerCodec<BlobOperation> = {
  encode(operation) {
    const { data, into } = (operation.input ?? {}) as { data?: Buffer; into?: Buffer }
    if (!data && !into) return flatCodec.encode(operation)
    const input = { ...(operation.input as object), data: undefined, into: undefined }
    return flatCodec.encode({ ...operation, input, data })
  },
  decode(bytes) {
    const operation = flatCodec.decode(bytes)
    if (operation.data) Object.assign(operation.input as object, { data: operation.data })
    return operation
  },
}

const errors: PeerErrorCodec<ConstructorParameters<typeof CommandError>> = {
  encode: error => (error instanceof CommandError ? [error.code, error.message, error.details] : undefined),
  decode: fields => new CommandError(...fields),
}

const codecs = { input: operationCodec, output: jsonCodec<unknown>('data'), errors }
const readOnly = { idempotency: 'read-only' } as const

export const blobMethods = {
  write: peerMethod('blob-log.write', { ...codecs, borrowsInput: true }),
  read: peerMethod('blob-log.read', { ...codecs, ...readOnly }),
  /** These two take a random id that the caller has chosen for the view. */
  openReader: peerMethod<string>('blob-log.openReader', readOnly),
  closeReader: peerMethod<string>('blob-log.closeReader', readOnly),
  usage: peerMethod<void, BlobUsage>('blob-log.usage', readOnly),
  freeBytes: peerMethod<void, number>('blob-log.freeBytes', readOnly),
  prepareRefill: peerMethod<number, boolean>('blob-log.prepareRefill', { idempotency: 'idempotent' }),
}
