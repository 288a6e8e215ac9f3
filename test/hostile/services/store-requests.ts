/** Derives hostile requests for the key-value store from its procedures, with gRPC and as JSON. */
import { frameMessage, prefixOf } from '../../../src/base/grpc/grpc-messages.ts'
import { KvAuthorizer } from '../../../src/kv/access/kv-authorizer.ts'
import { TxnRequest } from '../../../src/kv/messages.ts'
import { protobufToJson } from '../../../src/protocol/protobuf/json-message.ts'
import {
  bytesHeadOf,
  encodeMessage,
  type ProtobufFields,
} from '../../../src/protocol/protobuf/protobuf-message.ts'
import { etcdServices } from '../../../src/services/etcd/grpc/etcd-services.ts'
import type { KvServingNode } from '../../../src/services/etcd/grpc/kv-serving-node.ts'
import type { EtcdMethod } from '../../../src/services/etcd/grpc/method.ts'
import { GATEWAY_ROUTES } from '../../../src/services/etcd/http/gateway.ts'
import { KEY_API_PARAMETERS, KEY_API_ROUTES } from '../../../src/services/etcd/http/kv-http-api.ts'
import { openMemoryRegion, storeOf } from '../../support/fakes/memory-region.ts'
import { SeededRandom } from '../../support/fakes/seeded-random.ts'
import { MemoryAccounts } from '../../support/fakes/store-accounts.ts'
import { type HttpRoute, httpRequestsOf, optionalNames } from './http-requests.ts'
import { type Series, series } from './series.ts'
import { type Shape, shapeOfExample, shapeOfProtobuf, variantsOf } from './shapes.ts'
import type { Target } from './state.ts'
import { overHttp2 } from './transport.ts'

export async function storeRequestsOf(target: Target): Promise<Series[]> {
  const services = await listServices()
  const calls = Object.entries(services).flatMap(([service, methods]) =>
    Object.entries(methods).flatMap(([name, method]) => [...callsOf(`/${service}/${name}`, method, target)]),
  )
  const routes = Array.from(GATEWAY_ROUTES, ([path, { service, name }]): HttpRoute => {
    const { request } = services[service]![name]!
    const encode = (message: never) => JSON.stringify(protobufToJson(request, message))
    return { port: 'kv', line: `POST ${path}`, body: shapeOf(request), encode }
  })
  const query = optionalNames(KEY_API_PARAMETERS)
  for (const line of Object.keys(KEY_API_ROUTES))
    routes.push({ port: 'kv', line, query, body: line.startsWith('PUT') ? shapeOfExample('') : undefined })
  return [...calls, ...routes.flatMap(route => [...httpRequestsOf(route, target)])]
}

/** Returns the procedures of a store in memory. Only their schemas are used. */
async function listServices() {
  const { region, clock } = await openMemoryRegion()
  const authorizer = new KvAuthorizer(new MemoryAccounts(clock))
  const node = { store: storeOf(region, clock) } as KvServingNode
  return etcdServices(node, { clock, random: new SeededRandom(1), progressMs: 1_000, authorizer })
}

/** A transaction is the only message that contains itself, so it also gets deep and wide trees. */
function shapeOf(request: ProtobufFields): Shape {
  const shape = shapeOfProtobuf(request)
  if (request !== TxnRequest) return shape
  const nest = (success: object[], depth: number): object[] =>
    depth === 0 ? success : nest([{ txn: encodeMessage(TxnRequest, { success }) }], depth - 1)
  const put = { put: { key: Buffer.from('a'), value: Buffer.alloc(1_400_000) } }
  const read = shape.fields!.success!.item!.example
  const trees = [nest([put], 120), nest([put], 320), Array(30).fill(nest(Array(80).fill(read), 1)[0])]
  return {
    ...shape,
    fields: { compare: shape.fields!.compare!, success: { ...shape.fields!.success!, choices: trees } },
  }
}

function* callsOf(url: string, method: EtcdMethod, { ports, login }: Target): Generator<Series> {
  const headers = () => ({ 'content-type': 'application/grpc', ...login })
  const requestOf = (name: string, bodies: (() => Buffer)[]) =>
    series(
      `grpc ${url}`,
      name,
      bodies.map(
        body => () => overHttp2(ports.kv!, { method: 'POST', url, headers: headers(), body: body() }),
      ),
    )
  const frame = (message: unknown) => frameMessage(encodeMessage(method.request, message as never))
  const shape = shapeOf(method.request)
  yield requestOf('valid', [() => frame(shape.example)])
  yield requestOf(
    'declared sizes',
    [2e6, 2 ** 32 - 1].map(bytes => () => prefixOf(bytes)),
  )
  yield requestOf(
    'degenerate bodies',
    Array.from(degenerateMessages(method.request), build => () => frameMessage(build())),
  )
  if ('stream' in method && !method.hasOneRequest)
    yield requestOf(
      'many messages',
      [{}, shape.example].map(message => () => Buffer.concat(Array(20_000).fill(frame(message)))),
    )
  for (const { path, builders } of variantsOf(shape))
    yield requestOf(
      path,
      builders.map(build => () => frame(build())),
    )
}

/** Yields what no encoder writes: a field many times, packed numbers, and a length without its bytes. */
function* degenerateMessages(fields: ProtobufFields): Generator<() => Buffer> {
  yield () => Buffer.alloc(11 * 99_000, Buffer.from('78ffffffffffffffffff01', 'hex'))
  for (const field of Object.values(fields)) {
    const wrap = (bytes: Buffer) => Buffer.concat([bytesHeadOf(field, bytes.length), bytes])
    const empty = bytesHeadOf(field, 0)
    if (field.isRepeated || field.fields) {
      yield () => Buffer.alloc(99_000 * empty.length, empty)
      yield () => wrap(Buffer.alloc(1_900_000))
      yield () => bytesHeadOf(field, 2 ** 31)
    }
    if (field.fields) for (const build of degenerateMessages(field.fields)) yield () => wrap(build())
  }
}
