/** Derives hostile requests from the description of an HTTP route. */
import { type Series, series } from './series.ts'
import { mapFields, objectShape, type Shape, shapeOfName, variantsOf } from './shapes.ts'
import type { Target } from './state.ts'
import { type HttpMessage, overHttp } from './transport.ts'

export interface HttpRoute {
  readonly port: string
  /** Such as `GET /topics/:topic`. It may have a query. */
  readonly line: string
  readonly query?: Shape
  readonly headers?: Shape
  readonly body?: Shape | undefined
  /** The media type of the body, and its encoding. The default is JSON. */
  readonly type?: string
  readonly encode?: (body: never) => string
}

type Parts = Record<'path' | 'query' | 'headers', Record<string, unknown>> & { body?: unknown }

const NOTHING = objectShape({})
const names = (count: number) => Array.from({ length: count }, (_, index) => index.toString(36))

/** Bodies that are costly for a parser of JSON or XML, whatever the route expects. */
const BODIES = [15_000, 60_000, 250_000, 1_000_000, 8_000_000].flatMap(bytes => [
  () => '['.repeat(bytes / 2) + ']'.repeat(bytes / 2),
  () => `{"a":[${'{},'.repeat(bytes / 3)}{}]}`,
  () => `{"${names(bytes / 10).join('":0,"')}":0}`,
  () => `{"a":"${'\\n'.repeat(bytes / 2)}"}`,
  () => '{}'.repeat(bytes / 2),
  () => `<a>${'<b>12</b>'.repeat(bytes / 9)}</a>`,
])
let bodies: Buffer[] | undefined

/** Returns the shape of parameters or headers that a request may leave out. */
export function optionalNames(optional: readonly string[], required: string[] = []): Shape {
  const fields = [...optional, ...required].map(name => [name, shapeOfName(name)])
  return objectShape(Object.fromEntries(fields), required)
}

export function* httpRequestsOf(route: HttpRoute, { ports, login }: Target): Generator<Series> {
  const { port, line, query = NOTHING, headers = NOTHING, body } = route
  const path = optionalNames([], line.match(/(?<=:)\w+/g) ?? [])
  const shape = objectShape({ path, query, headers, ...(body && { body }) })
  const valid = () => messageOf(route, shape.example as Parts, login)
  // The cost of the largest heads is that of HPACK, which is the same for all routes.
  const hasLargeHeads = line === 'GET /:path'
  const requestOf = (name: string, changes: (() => Partial<HttpMessage>)[]) =>
    series(
      `${port} ${line}`,
      name,
      changes.map(change => () => overHttp(ports[port]!, { ...valid(), ...change() }, hasLargeHeads)),
    )
  yield requestOf('valid', [valid])
  yield requestOf(
    'many parameters',
    [3_000, 15_000].map(count => () => ({ url: withQuery(valid().url, names(count)) })),
  )
  if (body) {
    bodies ??= BODIES.map(build => Buffer.from(build()))
    // A parser of JSON refuses XML at its first byte, and the other way round.
    const isXml = String(valid().body).startsWith('<')
    const isJson = port !== 's3'
    yield requestOf(
      'degenerate bodies',
      bodies
        .filter(bytes => (bytes.toString('latin1', 0, 1) === '<' ? !isJson : !isXml))
        .map(bytes => () => ({ body: bytes })),
    )
    const padded = (count: number) => () => ({
      body: Buffer.from(String(valid().body).replace(/^\{(?=")/, `{"unknown":[${'{},'.repeat(count)}{}],`)),
    })
    yield requestOf('an unknown field', [5_000, 40_000, 80_000].map(padded))
    const declaring = (bytes: number) => () => ({
      headers: { ...valid().headers, 'content-length': `${bytes}` },
    })
    yield requestOf('declared sizes', [1e6, 8e6, 5e9, Number.MAX_SAFE_INTEGER].map(declaring))
  }
  for (const { path, builders } of variantsOf(shape))
    yield requestOf(
      path,
      builders.map(build => () => messageOf(route, build() as Parts, login)),
    )
}

function messageOf(
  route: HttpRoute,
  { path, query, headers, body }: Parts,
  login: Target['login'],
): HttpMessage {
  const { type = 'application/json', encode = JSON.stringify } = route
  const [method, pattern] = route.line.split(' ') as [string, string]
  const pairs = Object.entries(query).flatMap(([name, values]) =>
    [values].flat().map(value => `${name}=${encodeURI(textOf(value)).replaceAll('%20', '+')}`),
  )
  return {
    method,
    url: withQuery(
      pattern.replace(/:(\w+)/g, (_, name) => encodeURI(textOf(path[name]))),
      pairs,
    ),
    headers: {
      'content-type': type,
      ...login,
      ...mapFields(headers, value => textOf(value).replaceAll('\0', '').trim()),
    },
    body: Buffer.from(body === undefined ? '' : encode(body as never)),
  }
}

/** Cuts a value that no head of a request has room for anyway. */
function textOf(value: unknown): string {
  return `${value}`.slice(0, 64 << 10)
}

function withQuery(url: string, pairs: readonly string[]): string {
  return pairs.length === 0 ? url : `${url}${url.includes('?') ? '&' : '?'}${pairs.join('&')}`
}
