/** Counts the calls of etcd's procedures, their times and their bytes, for the metrics. */
import type { Clock } from '../../../base/clock.ts'
import { Histogram, SECONDS_BOUNDS } from '../../../base/metrics.ts'
import type { RpcMessage, RpcMethod } from '../../../base/rpc.ts'
import { KvStatus } from '../../../kv/errors.ts'
import { type EtcdMethod, type EtcdServices, mapMethods, wrapCalls } from './method.ts'

export interface CallCount {
  readonly service: string
  readonly method: string
  /** Type of the call, as etcd's metrics name it. */
  readonly type: string
  started: number
  /** Number of finished calls by the name of their status code. */
  readonly handled: Map<string, number>
  /** The times of the finished calls. */
  readonly seconds: Histogram
}

/** The names of gRPC's status codes, as etcd spells them, by number. */
export const STATUS_NAMES = [
  ...['OK', 'Canceled', 'Unknown', 'InvalidArgument', 'DeadlineExceeded', 'NotFound', 'AlreadyExists'],
  ...['PermissionDenied', 'ResourceExhausted', 'FailedPrecondition', 'Aborted', 'OutOfRange'],
  ...['Unimplemented', 'Internal', 'Unavailable', 'DataLoss', 'Unauthenticated'],
]

export class CallCounts {
  /** Size of the messages of all calls with gRPC. */
  receivedBytes = 0
  sentBytes = 0
  readonly #clock: Clock
  readonly #counts = new Map<string, CallCount>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get all(): CallCount[] {
    return [...this.#counts.values()]
  }

  /** Returns procedures that do the same, and are counted. */
  count(services: EtcdServices): EtcdServices {
    return mapMethods(services, (method, service, name) => this.#counted(service, name, method))
  }

  /** Returns a procedure that does the same, and counts the bytes of its messages. */
  countBytes(method: RpcMethod): RpcMethod {
    const sent = (response: RpcMessage) => this.#sent(response)
    if ('unary' in method) {
      return {
        unary: (request, headers, caller) => {
          this.receivedBytes += request.length
          return method.unary(request, headers, caller).then(sent)
        },
      }
    }
    return {
      stream: call =>
        method.stream({
          ...call,
          requests: this.#received(call.requests),
          send: one => call.send(sent(one)),
        }),
    }
  }

  async *#received(requests: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    for await (const request of requests) {
      this.receivedBytes += request.length
      yield request
    }
  }

  #sent(response: RpcMessage): RpcMessage {
    if (Buffer.isBuffer(response)) {
      this.sentBytes += response.length
      return response
    }
    const measure = async (keptBytesMax: number) => {
      const bytes = await response.measure(keptBytesMax)
      this.sentBytes += bytes
      return bytes
    }
    return { measure, parts: () => response.parts(), release: () => response.release() }
  }

  #counted(service: string, name: string, method: EtcdMethod): EtcdMethod {
    const type = !('stream' in method) ? 'unary' : method.hasOneRequest ? 'server_stream' : 'bidi_stream'
    const path = `${service}/${name}`
    const fresh = { started: 0, handled: new Map(), seconds: new Histogram(SECONDS_BOUNDS) }
    const count = this.#counts.get(path) ?? { service, method: name, type, ...fresh }
    this.#counts.set(path, count)
    return wrapCalls(method, (call, signal) => note(count, this.#clock, call, signal))
  }
}

async function note<T>(count: CallCount, clock: Clock, call: Promise<T>, gone?: AbortSignal): Promise<T> {
  count.started++
  const began = clock.mono()
  let code = 0
  try {
    return await call
  } catch (error) {
    const failure = (error as { readonly code?: unknown }).code
    if (typeof failure === 'number') code = failure
    else code = gone?.aborted ? STATUS_NAMES.indexOf('Canceled') : KvStatus.INTERNAL
    throw error
  } finally {
    count.seconds.observe((clock.mono() - began) / 1_000)
    const name = STATUS_NAMES[code] ?? 'Unknown'
    count.handled.set(name, (count.handled.get(name) ?? 0) + 1)
  }
}
