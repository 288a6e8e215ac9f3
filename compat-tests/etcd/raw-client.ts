/**
 * Sends single gRPC messages to a server of etcd's API, so that a test sees exactly what is answered. The
 * messages are described by Loggerhead's own schemas.
 */
import { Client, credentials, type ServiceError } from '@grpc/grpc-js'
import { KvAuthorizer } from '../../src/kv/access/kv-authorizer.ts'
import {
  decodeMessage,
  type EncodableMessage,
  encodeMessage,
  type ProtobufFields,
} from '../../src/protocol/protobuf/protobuf-message.ts'
import { etcdServices } from '../../src/services/etcd/grpc/etcd-services.ts'
import type { KvServingNode } from '../../src/services/etcd/grpc/kv-serving-node.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { MemoryAccounts } from '../../test/support/fakes/store-accounts.ts'

type Message = EncodableMessage<ProtobufFields>

/** The procedures are only read here, not called, so they need no store. */
const clock = new ManualClock()
const services = etcdServices({ store: {} } as KvServingNode, {
  clock,
  random: new SeededRandom(1),
  progressMs: 1,
  authorizer: new KvAuthorizer(new MemoryAccounts(clock)),
})

/** Time after which a stream is said to have nothing. */
const NOTHING_MS = 400

export interface RawStream {
  send(request: Message): void
  /** Ends the requests. The server may still answer. */
  end(): void
  cancel(): void
  /** Returns the next response, or `nothing` if none comes, or how the stream has ended. */
  next(waitMs?: number): Promise<unknown>
}

export class RawClient {
  readonly #client: Client

  constructor(port: number) {
    this.#client = new Client(`127.0.0.1:${port}`, credentials.createInsecure())
  }

  /** Returns the response, or the error. `abandonAfterMs` cancels the call. */
  call(name: string, request: Message = {}, abandonAfterMs?: number): Promise<unknown> {
    const { path, encode, decode } = codecOf(name)
    return new Promise(resolve => {
      const call = this.#client.makeUnaryRequest(path, encode, decode, request, (error, response) => {
        resolve(error ? failureOf(error) : response)
      })
      if (abandonAfterMs !== undefined) setTimeout(() => call.cancel(), abandonAfterMs)
    })
  }

  open(name: string): RawStream {
    const { path, encode, decode } = codecOf(name)
    const call = this.#client.makeBidiStreamRequest(path, encode, decode)
    const received: unknown[] = []
    let wake = () => {}
    const receive = (one: unknown) => {
      received.push(one)
      wake()
    }
    call.on('data', receive)
    call.on('error', error => receive(failureOf(error as ServiceError)))
    call.on('end', () => receive('end'))
    return {
      send: request => void call.write(request),
      end: () => call.end(),
      cancel: () => call.cancel(),
      next: async (waitMs = 5_000) => {
        if (received.length === 0) {
          await new Promise<void>(resolve => {
            const timer = setTimeout(resolve, waitMs)
            wake = () => {
              clearTimeout(timer)
              resolve()
            }
          })
        }
        return received.length > 0 ? received.shift() : 'nothing'
      },
    }
  }

  close(): void {
    this.#client.close()
  }
}

export const soon = NOTHING_MS

function failureOf({ code, details }: ServiceError): unknown {
  return { code, details }
}

function codecOf(name: string) {
  const [service, procedure] = name.split('/') as [string, string]
  const method = services[service]?.[procedure]
  if (!method) throw new Error(`there is no description of ${name}`)
  return {
    path: `/${name}`,
    encode: (request: Message) => encodeMessage(method.request, request),
    decode: (bytes: Buffer) => {
      const response = decodeMessage(method.response, bytes)
      const known = encodeMessage(method.response, response as Message)
      // A field that our schema lacks would be lost, and could not be compared.
      if (known.length !== bytes.length)
        throw new Error(
          `${name}: ${bytes.length - known.length} bytes are not understood: ${bytes.toString('hex')}`,
        )
      return comparable(response)
    },
  }
}

/** Returns a message with readable texts, and without what differs between two clusters. */
function comparable(value: unknown): unknown {
  if (Buffer.isBuffer(value)) return value.length > 100 ? `${value.length} bytes` : value.toString('latin1')
  if (typeof value === 'bigint') return `${value}n`
  if (Array.isArray(value)) return value.map(comparable)
  if (typeof value !== 'object' || value === null) return value
  const { clusterId, memberId, raftTerm, ...rest } = value as Record<string, unknown>
  return Object.fromEntries(Object.entries(rest).map(([name, one]) => [name, comparable(one)]))
}
