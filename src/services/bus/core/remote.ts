/**
 * Lets the bus on one broker call a function on another. A request and a response have the same form:
 *
 *     uint32 length │ JSON │ payload
 *
 * The JSON of a request is `{method, input}`, and that of a response `{output}` or `{failure}`. So a refusal
 * keeps its status and its message. Brokers of two versions exchange these, so a released method may only
 * gain optional fields.
 */
import { packJson, unpackJson } from '../../../base/json/json-frame.ts'
import { apiError, apiFailureOf } from '../../api/failure.ts'
import type { Bus } from './context.ts'

const TIMEOUT_MS = 10_000

/** An input or an output. Only its `payload` may hold bytes, and should have at most about a megabyte. */
type Message = object & { readonly payload?: Buffer }

export interface RemoteMethod<Input extends Message = never, Output extends Message = Message> {
  readonly method: string
  /** The caller has authenticated its client, and names the principal in the input. */
  serve(input: Input, bus: Bus): Promise<Output>
}

/**
 * Defines a method. It must also be in `REMOTES` of `routes`.
 *
 * @example
 * const count = remote('count', async ({ topic }: { topic: string }, bus) => ({ streams: countOf(bus, topic)
 * })) const { streams } = await callBroker(bus, 2, count, { topic: 'orders' })
 */
export function remoteMethod<Input extends Message, Output extends Message>(
  method: string,
  serve: (input: Input, bus: Bus) => Promise<Output>,
): RemoteMethod<Input, Output> {
  return { method, serve }
}

/**
 * Calls a method, directly if the broker is this one. What the other broker throws arrives as a `refusal`. A
 * `KafkaError` means that the call has failed on its way, and REQUEST_TIMED_OUT that it may still have run.
 */
export async function callBroker<Input extends Message, Output extends Message>(
  bus: Bus,
  nodeId: number,
  { method, serve }: RemoteMethod<Input, Output>,
  input: Input,
  timeoutMs = TIMEOUT_MS,
): Promise<Output> {
  if (nodeId === bus.host.membership.nodeId) return serve(input, bus)
  const { payload, ...fields } = input
  const response = await bus.host.callBroker(nodeId, encode({ method, input: fields }, payload), timeoutMs)
  const [{ output, failure }, bytes] = decode(response)
  if (failure) throw apiError(failure.status, failure.error, failure.message)
  return { ...output, ...bytes }
}

/** Answers `callBroker` of another broker. */
export async function serveBroker(
  request: Buffer,
  remotes: readonly RemoteMethod[],
  bus: Bus,
): Promise<Buffer> {
  try {
    const [{ method, input }, bytes] = decode(request)
    const found = remotes.find(one => one.method === method)
    if (!found) throw apiError(503, 'UNSUPPORTED_VERSION', `a broker with an older version lacks ${method}`)
    const { payload, ...output } = await found.serve({ ...input, ...bytes } as never, bus)
    return encode({ output }, payload)
  } catch (error) {
    return encode({ failure: apiFailureOf(error, bus.host) })
  }
}

function encode(fields: object, payload?: Buffer): Buffer {
  return packJson({ ...fields, hasPayload: payload !== undefined }, payload)
}

function decode(bytes: Buffer) {
  const { json, payload } = unpackJson(bytes)
  const fields = JSON.parse(json)
  // The buffers of a link are used again.
  return [fields, fields.hasPayload ? { payload: Buffer.from(payload) } : {}] as const
}
