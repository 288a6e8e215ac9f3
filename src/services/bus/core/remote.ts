/**
 * Declares the peer methods of the bus together with their handlers. Inputs and outputs are JSON. Only their
 * `payload` may hold bytes, and should have at most about a megabyte. The calling broker has authenticated
 * its client, and names the principal in the input.
 */
import { HttpError, type HttpResponse } from '../../../base/http/http.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { type Idempotency, type PeerErrorCodec, peerMethod } from '../../../protocol/peer-method.ts'
import { responseToFailure } from '../../api/failure.ts'
import type { Bus } from './context.ts'

const TIMEOUT_MS = 10_000
const RETRIES = { searchMs: 10_000, backoff: { minMs: 50, maxMs: 1_000 } }

/** Each one must be in `REMOTES` of `routes`. */
export interface RemoteMethod {
  register(bus: Bus): void
}

const errors: PeerErrorCodec<HttpResponse> = {
  encode: error =>
    error instanceof HttpError ? { ...error.response, body: String(error.response.body) } : undefined,
  decode: response => new HttpError(response),
}

/**
 * Defines a method for a given broker. What another broker throws arrives as an `HttpError`, so a
 * `KafkaError` means that the call has failed on its way.
 *
 * @example
 * const count = brokerMethod('count', async (topic: string, bus) => countStreams(bus, topic))
 * await count.call(bus, 2, 'orders')
 */
export function brokerMethod<Input, Output>(
  name: string,
  serve: (input: Input, bus: Bus) => Promise<Output>,
) {
  const method = peerMethod<Input, Output>(`bus.${name}`, { errors })
  return {
    register: (bus: Bus) =>
      bus.host.peers.handle(method, input => serve(input, bus).catch(error => refuse(error, bus))),
    call: (bus: Bus, nodeId: number, input: Input, timeoutMs = TIMEOUT_MS) =>
      nodeId === bus.host.membership.nodeId
        ? serve(input, bus)
        : bus.host.peers.call(nodeId, method, input, { timeoutMs }),
  }
}

/** Defines a method for the leader of a partition. A `KafkaError` stays one, because the router reads it. */
export function leaderMethod<Input, Output>(
  name: string,
  { idempotency, timeoutMs = TIMEOUT_MS }: { idempotency: Idempotency; timeoutMs?: number | undefined },
  serve: (input: Input, bus: Bus, partition: number) => Promise<Output>,
) {
  const method = peerMethod<Input, Output>(`bus.${name}`, { errors, idempotency })
  return {
    register: (bus: Bus) =>
      bus.host.leaders.handle(method, ({ index }, input) =>
        serve(input, bus, index).catch(error =>
          error instanceof KafkaError ? Promise.reject(error) : refuse(error, bus),
        ),
      ),
    call: (
      bus: Bus,
      partition: { topic: string; index: number },
      input: Input,
      options?: { isTransient(error: unknown): boolean },
    ) =>
      bus.host.leaders.call(partition, method, input, {
        ...RETRIES,
        ...options,
        timeoutMs,
        signal: bus.signal,
      }),
  }
}

function refuse(error: unknown, { host }: Bus): never {
  throw new HttpError(responseToFailure(error, host))
}
