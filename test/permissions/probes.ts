/**
 * Derives one request for each route of each service, from the tables by which the broker serves them. A
 * service with `Service.routes` needs no code here. One with a protocol of its own fails until it is in
 * `PROTOCOLS`.
 */

import * as v from 'valibot'
import { frameMessage } from '../../src/base/grpc/grpc-messages.ts'
import { protobufToJson } from '../../src/protocol/protobuf/json-message.ts'
import { encodeMessage, type ProtobufFields } from '../../src/protocol/protobuf/protobuf-message.ts'
import type { ApiRoute } from '../../src/services/api/route.ts'
import type { Services } from '../../src/services/catalogue.ts'
import { etcdServices } from '../../src/services/etcd/grpc/etcd-services.ts'
import type { KvServingNode } from '../../src/services/etcd/grpc/kv-serving-node.ts'
import { GATEWAY_ROUTES } from '../../src/services/etcd/http/gateway.ts'
import { KEY_API_ROUTES } from '../../src/services/etcd/http/kv-http-api.ts'
import { MOUNT, NFS } from '../../src/services/files/nfs/messages.ts'
import { XdrReader } from '../../src/services/files/nfs/xdr.ts'
import { SERVICES } from '../../src/services/index.ts'
import { OPERATIONS } from '../../src/services/objects/s3/operations/index.ts'
import { NbdCommand, uint } from '../../src/services/volumes/nbd/protocol.ts'
import { NbdClient } from '../support/clients/nbd-client.ts'
import { NfsClient, type ProcedureName } from '../support/clients/nfs-client.ts'
import type { SentHeaders } from '../support/clients/port-client.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { NAME } from './contents.ts'
import type { Target, Visitor } from './target.ts'

export interface Outcome {
  /** Whether the caller was turned away for lack of a login or a right. Any other error does not count. */
  readonly isRefused: boolean
  /** The response, or the beginning of a stream. */
  readonly text: string
}

export interface Probe {
  readonly port: string
  readonly name: string
  /** A request that still waits after `patienceMs` has got through. */
  send(visitor: Visitor, patienceMs: number): Promise<Outcome>
}

const PROTOCOLS: Readonly<Record<string, (target: Target, handle: Buffer) => Probe[] | Promise<Probe[]>>> = {
  kv: storeProbes,
  s3: s3Probes,
  volumes: nbdProbes,
  files: (_, handle) => nfsProbes(handle),
}

export async function probesOf(target: Target, nfsHandle: Buffer): Promise<Probe[]> {
  const probes: Probe[] = []
  for (const { name, port, httpPaths } of SERVICES as Services) {
    const { routes = {} } = await target.served.service(name)
    const own = Object.entries(routes).map(([line, route]) =>
      routeProbe(
        httpPaths?.test(line.split(' ')[1]!) ? 'http' : port!.name,
        line,
        route as Partial<ApiRoute>,
      ),
    )
    own.push(...((port && (await PROTOCOLS[port.name]?.(target, nfsHandle))) ?? []))
    for (const served of [port?.name, httpPaths && 'http'])
      if (served && !own.some(probe => probe.port === served))
        throw new Error(`the service ${name} lists no routes for the port ${served}`)
    probes.push(...own)
  }
  // Deletions come last, so that the other requests still find something.
  const isDeletion = ({ name }: Probe) => Number(/delete/i.test(name))
  return probes.sort((a, b) => isDeletion(a) - isDeletion(b))
}

/** etcd has these texts in place of a status. */
const REFUSALS = /user name is empty|permission denied|invalid auth token/

function httpProbe(
  port: string,
  name: string,
  line: string,
  body?: string | Buffer,
  headers?: SentHeaders,
): Probe {
  const send: Probe['send'] = async (visitor, patienceMs) => {
    const exchange = await visitor.open(port, line, body, headers)
    const timer = setTimeout(() => exchange.cancel(), patienceMs)
    const { value: first = '' } = await exchange.body().next()
    clearTimeout(timer)
    exchange.cancel()
    const { ':status': status, 'grpc-message': message = '' } = exchange.headers
    const text = `${status} ${decodeURIComponent(message)}${first}`
    return { isRefused: status === '401' || status === '403' || REFUSALS.test(text), text }
  }
  return { port, name: `${port} ${name}`, send }
}

interface Shape extends v.GenericSchema {
  readonly entries?: Readonly<Record<string, Shape>>
  readonly item?: Shape
  readonly wrapped?: Shape
  readonly options?: readonly unknown[]
}

/** Returns a value that a schema accepts, with only the required fields. */
function exampleOf(shape: Shape): unknown {
  if (/optional|nullish/.test(shape.type)) return undefined
  if (shape.wrapped) return exampleOf(shape.wrapped)
  if (shape.item) return [exampleOf(shape.item)]
  if (shape.entries)
    return Object.fromEntries(Object.entries(shape.entries).map(([name, field]) => [name, exampleOf(field)]))
  return [NAME, 0, 1, 1 << 20, true, 'http://127.0.0.1:9/', ...(shape.options ?? [])].find(value =>
    v.is(shape, value),
  )
}

/** Confluent's APIs have no schemas. They ignore unknown fields, so one body serves all their routes. */
const CONFLUENT_BODY = {
  schema: '"string"',
  compatibility: 'NONE',
  mode: 'READWRITE',
  records: [{ value: 'eA==' }],
}
const NUMBERS = { id: 1, version: 1, partition: 0 }

function routeProbe(port: string, name: string, { input, body }: Partial<ApiRoute>): Probe {
  const fields = (input ? exampleOf(input) : NUMBERS) as Record<string, unknown>
  const line = name.replace(/:(\w+)/g, (_, parameter) => String(fields[parameter] ?? NAME))
  if (name.startsWith('GET ')) {
    const query = Object.entries(input ? fields : {}).flatMap(([field, value]) =>
      value === undefined ? [] : `${field}=${value}`,
    )
    return httpProbe(port, name, `${line}?${query.join('&')}`)
  }
  const headers =
    !input && port === 'events' ? { 'content-type': 'application/vnd.kafka.v2+json' } : undefined
  const content = body ? exampleOf(body) : input ? fields : CONFLUENT_BODY
  return httpProbe(port, name, line, JSON.stringify(content), headers)
}

/** Returns a message that has `NAME` in all its names and keys. Of its nested messages, it has the first. */
function messageOf(fields: ProtobufFields): never {
  const values = Object.entries(fields).flatMap(([name, { kind, isRepeated, fields: nested }], index) => {
    if (isRepeated || name === 'rangeEnd') return []
    if (kind === 'message') return index === 0 ? [[name, messageOf(nested!)]] : []
    return kind === 'string' || kind === 'bytes' ? [[name, kind === 'string' ? NAME : Buffer.from(NAME)]] : []
  })
  return Object.fromEntries(values) as never
}

/** The plain API for keys has no table. It checks the login before it looks at the path. */
async function storeProbes({ served }: Target): Promise<Probe[]> {
  const { store, clock } = served.broker.context
  const kv = await store.node()
  const node = { store: (await kv.open()).store } as KvServingNode
  const services = etcdServices(node, {
    clock,
    random: new SeededRandom(1),
    progressMs: 1_000,
    authorizer: kv.authorizer,
  })
  const calls = Object.entries(services).flatMap(([service, methods]) =>
    Object.entries(methods).map(([name, { request }]) => {
      const body = frameMessage(encodeMessage(request, messageOf(request)))
      return httpProbe('kv', `${service}/${name}`, `POST /${service}/${name}`, body, {
        'content-type': 'application/grpc',
      })
    }),
  )
  const gateway = Array.from(GATEWAY_ROUTES, ([path, { service, name }]) => {
    const { request } = services[service]![name]!
    return httpProbe('kv', path, `POST ${path}`, JSON.stringify(protobufToJson(request, messageOf(request))))
  })
  return [...calls, ...gateway, ...Object.keys(KEY_API_ROUTES).map(line => routeProbe('kv', line, {}))]
}

const FORM = [
  '--b',
  'Content-Disposition: form-data; name="key"',
  '',
  'posted',
  '--b',
  'Content-Disposition: form-data; name="file"; filename="a"',
  '',
  'a',
  '--b--',
  '',
]

function s3Probes(): Probe[] {
  const paths = { service: '/', bucket: `/${NAME}`, object: `/${NAME}/${NAME}` }
  return OPERATIONS.map(({ name, method, target, subresources = [], header, right }) => {
    const line = `${method} ${paths[target]}?${subresources.join('&')}`
    if (right === 'form')
      return httpProbe('s3', name, line, FORM.join('\r\n'), {
        'content-type': 'multipart/form-data; boundary=b',
      })
    return httpProbe('s3', name, line, '', header ? { [header]: paths.object } : {})
  })
}

function outcomeOf(response: Promise<unknown>, refusal: RegExp): Promise<Outcome> {
  return response.then(
    value => ({ isRefused: false, text: Buffer.isBuffer(value) ? String(value) : JSON.stringify(value) }),
    ({ message }) => ({ isRefused: refusal.test(message), text: message }),
  )
}

function nbdProbes(): Probe[] {
  const probe = (name: string, use: (client: NbdClient) => Promise<unknown>): Probe => ({
    port: 'volumes',
    name: `volumes ${name}`,
    async send(visitor) {
      const client = await NbdClient.connect(visitor.network, visitor.addressOf('volumes'))
      return outcomeOf(use(client), /ERR_POLICY|EPERM/).finally(() => client.destroy())
    },
  })
  const commands = Object.entries(NbdCommand).map(([name, command]) =>
    probe(name, async client => {
      await client.go(`${NAME}/holder`)
      return client.request(command, 0, 512, 0, Buffer.alloc(command === NbdCommand.WRITE ? 512 : 0, 1))
    }),
  )
  return [probe('LIST', client => client.list()), probe('INFO', client => client.info(NAME)), ...commands]
}

/** The caller has a valid handle, as if it had been allowed to mount the file system once. */
function nfsProbes(handle: Buffer): Probe[] {
  const place = { handle, name: NAME }
  const valid = {
    ...place,
    to: place,
    path: `/${NAME}`,
    offset: 0,
    cookie: 0,
    dirCount: 4_096,
    maxCount: 4_096,
    what: { kind: 'FIFO', changes: {} },
  }
  return Object.entries({ ...MOUNT.procedures, ...NFS.procedures }).map(([name, { args }]) => ({
    port: 'files',
    name: `files ${name}`,
    async send(visitor) {
      // In XDR, the number 1 is valid for every field.
      const example = args.read(new XdrReader(Buffer.alloc(1_024, uint(4, 1))))
      const client = await NfsClient.connect(visitor.network, visitor.addressOf('files'))
      const response = client.call(name as ProcedureName, { ...example, ...valid, changes: {} } as never)
      return outcomeOf(response, /^ACCES$/).finally(() => client.close())
    },
  }))
}
