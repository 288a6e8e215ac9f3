/**
 * Lists the HTTP routes of the services, from the tables that serve them.
 *
 * The tables of Confluent's APIs and of S3 have no schemas. A new route there gets hostile paths, queries and
 * bodies without an edit, but hostile fields in a valid body only with an example here.
 */
import type { JsonSchema } from '@valibot/to-json-schema'
import { toJsonSchema } from '@valibot/to-json-schema'
import type { GenericSchema } from 'valibot'
import { silentLogger } from '../../../src/base/logger.ts'
import { MemoryDisk } from '../../../src/base/memory/memory-disk.ts'
import { nodeWorld } from '../../../src/base/node/node-world.ts'
import { brokerConfigOf } from '../../../src/embedded/broker-options.ts'
import { startServedBroker } from '../../../src/server/served-broker.ts'
import type { ApiRoute } from '../../../src/services/api/route.ts'
import { PROXY_ROUTES } from '../../../src/services/bus/proxy/proxy.ts'
import type { Services } from '../../../src/services/catalogue.ts'
import { SERVICES } from '../../../src/services/index.ts'
import { OPERATIONS } from '../../../src/services/objects/s3/operations/index.ts'
import { type XmlFields, xmlResponse } from '../../../src/services/objects/s3/xml.ts'
import { REGISTRY_ROUTES } from '../../../src/services/registry/http/api.ts'
import { type HttpRoute, optionalNames } from './http-requests.ts'
import { objectShape, shapeOfExample, shapeOfJsonSchema } from './shapes.ts'
import { ask, LARGE, PLAUSIBLE, PROXY_TYPE, type Target } from './state.ts'

type Examples = readonly (readonly [route: RegExp, body: unknown])[]

interface OpenApiOperation {
  parameters?: { name: string; in: string; required?: boolean; schema: JsonSchema }[]
  requestBody?: { content: Record<string, { schema?: JsonSchema }> }
}

const COMMON_HEADERS =
  'host origin accept accept-encoding authorization token content-type cookie if-none-match user-agent'.split(
    ' ',
  )
const S3_HEADERS =
  'range if-match if-modified-since content-md5 content-encoding x-amz-tagging x-amz-meta-a x-amz-date x-amz-trailer x-amz-decoded-content-length'.split(
    ' ',
  )

const partition = { topic: LARGE, partition: 0 }
const PROXY_BODIES: Examples = [
  [/^POST \/topics/, { records: [{ key: LARGE, value: [{}], partition: 0 }] }],
  [/^POST .*records$/, { value: { type: 'JSON', data: [{}] }, headers: [{ name: LARGE, value: 'YQ==' }] }],
  [/^POST .*:group$/, { name: LARGE }],
  [/^POST .*subscription$/, { topics: [LARGE] }],
  [/^POST .*subscription$/, { topic_pattern: LARGE }],
  [/^POST .*(offsets|positions)$/, { offsets: [{ ...partition, offset: 0, metadata: '' }] }],
  [/^POST .*positions$/, { timestamps: [{ ...partition, timestamp: 1 }] }],
  [/^GET .*:instance\/offsets$|^POST .*(assignments|beginning|end)$/, { partitions: [partition] }],
]
const REGISTRY_BODIES: Examples = [
  [
    /^POST .*subjects/,
    {
      schema: PLAUSIBLE.schema,
      schemaType: 'AVRO',
      references: [{ name: LARGE, subject: LARGE, version: 1 }],
      metadata: { properties: { a: LARGE }, sensitive: [LARGE] },
    },
  ],
  [/^PUT \/config/, { compatibility: 'NONE', compatibilityGroup: LARGE }],
  [/^PUT \/mode/, { mode: 'READWRITE' }],
]
const S3_BODIES: Examples = [
  [/^DeleteObjects/, { Delete: { Object: [{ Key: LARGE }] } }],
  [/^Put.*Tagging/, { Tagging: { TagSet: { Tag: [{ Key: LARGE, Value: LARGE }] } } }],
  [/^Put.*Versioning/, { VersioningConfiguration: { Status: 'Suspended' } }],
  [
    /^Put.*Notification/,
    {
      NotificationConfiguration: {
        QueueConfiguration: [{ Id: LARGE, Queue: LARGE, Event: ['s3:ObjectCreated:*'] }],
      },
    },
  ],
  [/^Complete/, { CompleteMultipartUpload: { Part: [{ PartNumber: 1, ETag: LARGE }] } }],
  [/^Put.*Cors/, { CORSConfiguration: { CORSRule: [{ AllowedOrigin: ['*'], AllowedMethod: 'GET' }] } }],
  [
    /^Put.*Lifecycle/,
    {
      LifecycleConfiguration: {
        Rule: [{ ID: LARGE, Status: 'Enabled', Prefix: LARGE, Expiration: { Days: 9 } }],
      },
    },
  ],
]

export async function httpRoutesOf(target: Target, uploadId: string): Promise<HttpRoute[]> {
  const { cluster_id: cluster } = JSON.parse(await ask(target, 'events', 'GET /v3/clusters')).data[0]
  const headers = optionalNames(COMMON_HEADERS)
  return [
    ...['http', 'kv', 'schemas', 'events', 's3'].map(port => ({ port, line: 'GET /:path', headers })),
    { port: 'http', line: 'GET /', headers },
    { port: 'http', line: 'GET /metrics', headers: optionalNames(['accept-encoding']) },
    { port: 'http', line: 'GET /health/ready' },
    ...Object.keys(PROXY_ROUTES).flatMap(line => {
      const type = line.includes('/v3/') ? 'application/json' : PROXY_TYPE
      return withBodies({ port: 'events', line: line.replace(':cluster', cluster), type }, PROXY_BODIES)
    }),
    ...Object.keys(REGISTRY_ROUTES).flatMap(line => {
      const query = optionalNames(
        /^GET \/s/.test(line) ? ['subject', 'subjectPrefix', 'format', 'limit'] : [],
      )
      return withBodies({ port: 'schemas', line, query }, REGISTRY_BODIES)
    }),
    ...s3Routes(uploadId),
    ...(await Array.fromAsync(routesOfOpenApi(target, 'events', '/events/v1'))),
    ...(await Array.fromAsync(routesOfOpenApi(target, 'http', '/api/v1'))),
    ...(await undocumentedRoutes()),
  ]
}

function withBodies(route: HttpRoute, examples: Examples, name = route.line): HttpRoute[] {
  const bodies = examples.filter(([pattern]) => pattern.test(name)).map(([, body]) => body)
  if (bodies.length === 0 && /^(PUT|POST|PATCH)/.test(route.line)) bodies.push({})
  return bodies.length > 0 ? bodies.map(body => ({ ...route, body: shapeOfExample(body) })) : [route]
}

async function* routesOfOpenApi(target: Target, port: string, prefix: string): AsyncGenerator<HttpRoute> {
  const { paths, components } = JSON.parse(await ask(target, port, `GET ${prefix}/openapi.json`))
  for (const [path, operations] of Object.entries<Record<string, OpenApiOperation>>(paths)) {
    for (const [method, { parameters = [], requestBody }] of Object.entries(operations)) {
      const shapeIn = (place: string) => {
        const own = parameters.filter(parameter => parameter.in === place)
        const fields = own.map(({ name, schema }) => [
          name,
          shapeOfJsonSchema(schema, name, components.schemas),
        ])
        return objectShape(
          Object.fromEntries(fields),
          own.filter(({ required }) => required).map(({ name }) => name),
        )
      }
      const line = `${method.toUpperCase()} ${prefix}${path.replace(/\{(\w+)\}/g, ':$1')}`
      const route = { port, line, query: shapeIn('query'), headers: shapeIn('header') }
      if (!requestBody) yield route
      for (const [type, { schema = {} }] of Object.entries(requestBody?.content ?? {}))
        yield { ...route, type, body: shapeOfJsonSchema(schema, '', components.schemas) }
    }
  }
}

/** Returns the routes of the JSON APIs that publish no OpenAPI document, from a broker in this process. */
async function undocumentedRoutes(): Promise<HttpRoute[]> {
  const shapeOf = (schema: GenericSchema) =>
    shapeOfJsonSchema(toJsonSchema(schema, { errorMode: 'ignore' }), '', {})
  const closed = { 'loggerhead.kv.listeners': '', 'loggerhead.schemas.listeners': '' }
  const config = brokerConfigOf({
    dataDir: '/data',
    config: { listeners: 'PLAINTEXT://127.0.0.1:0', ...closed },
  })
  const served = await startServedBroker({
    ...nodeWorld(),
    disk: new MemoryDisk(),
    config,
    logger: silentLogger,
  })
  const found: HttpRoute[] = []
  for (const { name, httpPaths, port } of SERVICES as Services) {
    const routes = Object.entries((await served.service(name)).routes ?? {}) as [string, Partial<ApiRoute>][]
    if (routes.some(([line]) => line.endsWith('/openapi.json'))) continue
    for (const [line, { input, body }] of routes) {
      if (!input) continue
      const query = optionalNames(
        Object.keys(shapeOf(input).fields!).filter(field => !line.includes(`:${field}`)),
      )
      found.push({ port: httpPaths ? 'http' : port!.name, line, query, body: body && shapeOf(body) })
    }
  }
  await served.close()
  return found
}

function s3Routes(uploadId: string): HttpRoute[] {
  const paths = { service: '/', bucket: '/:bucket', object: '/:bucket/:key' }
  const values: Record<string, string> = { ...PLAUSIBLE, uploadId }
  const encode = (document: Record<string, XmlFields>) =>
    Object.entries(document)
      .map(([root, content]) => xmlResponse(root, content).body)
      .join('')
  return OPERATIONS.flatMap(({ name, method, target, subresources = [], parameters = [], header }) => {
    const selection = subresources.map(subresource => `&${subresource}=${values[subresource] ?? ''}`).join('')
    const line = `${method} ${paths[target]}?x-id=${name}${selection}`
    const headers = optionalNames(
      target === 'object' && selection === '' ? S3_HEADERS : [],
      header ? [header] : [],
    )
    return withBodies(
      { port: 's3', line, query: optionalNames(parameters), headers, encode },
      S3_BODIES,
      name,
    )
  })
}
