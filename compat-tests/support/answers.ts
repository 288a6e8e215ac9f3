/**
 * Sends requests of any API and version, and summarizes the error codes in the responses. Tests use this to
 * send thousands of requests.
 *
 * Loggerhead's own codec encodes the requests. Both brokers receive the same bytes. An error in the codec
 * would therefore cause an unexpected response from Apache Kafka. Other tests compare the codec with Kafka's
 * definitions of the messages.
 */
import { decodeFrom, encode } from '../../src/protocol/codec.ts'
import { readResponseHeader } from '../../src/protocol/header.ts'
import { Reader } from '../../src/protocol/reader.ts'
import { type AnyApi, type Fields, hasVersion } from '../../src/protocol/schema.ts'
import { Connection, Writer } from '../../test/support/clients/wire.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'

export type Body = Readonly<Record<string, unknown>>

const SILENT_MS = 15_000

/** Sends requests one after another, and opens a new connection if the broker has closed the last one. */
export class Caller {
  readonly #endpoint: Endpoint
  #connection: Promise<Connection> | undefined
  #correlationId = 0

  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint
  }

  /**
   * Sends a request and returns the decoded response. Returns undefined if the broker closes the connection.
   * Rejects if the broker does neither within 15 s.
   */
  async ask(api: AnyApi, version: number, body: Body): Promise<Body | undefined> {
    const bytes = encode(api.request, version, body)
    this.#connection ??= Connection.open(this.#endpoint.host, this.#endpoint.port)
    const connection = await this.#connection
    const header = new Writer()
      .int16(api.key)
      .int16(version)
      .int32(++this.#correlationId)
      .string('compat')
    if (version >= api.flexibleSince) header.uvarint(0)
    connection.sendFrame(header.raw(bytes).done())
    const frame = await this.#answered(connection, `${api.name} v${version}`)
    if (!frame) return undefined
    const reader = new Reader(frame)
    const answered = readResponseHeader(reader, api, version)
    if (answered !== this.#correlationId)
      throw new Error(`answer ${answered} to request ${this.#correlationId}`)
    return decodeFrom(reader, api.response, version) as Body
  }

  async close(): Promise<void> {
    if (this.#connection) (await this.#connection).close()
    this.#connection = undefined
  }

  async #answered(connection: Connection, what: string): Promise<Buffer | undefined> {
    let timer: NodeJS.Timeout | undefined
    const silent = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new Error(`no answer to ${what}`)), SILENT_MS)
    })
    try {
      return await Promise.race([connection.nextFrame(), silent])
    } catch (error) {
      await this.close()
      if (error instanceof Error && error.message.startsWith('no answer')) throw error
      return undefined
    } finally {
      clearTimeout(timer)
    }
  }
}

const CODE = /^(partition)?errorCode$/i
const MESSAGE = /^errorMessage$/

/**
 * Returns all error codes of a response on one line, such as `top 42!` or `0 0 3`.
 *
 * If the whole response has an error, the line begins with `top` and the code of this error. Then follow the
 * error codes of the parts of the response, such as its topics and partitions, in sorted order. A `!` means
 * that there is a message for the error. If `once` is true, a code that several parts have is listed only
 * once.
 */
export function outline(api: AnyApi, version: number, answer: Body | undefined, once = false): string {
  if (!answer) return 'closed'
  const codes = [...codesOf(api.response.fields, version, answer)]
  const [top, ...rest] = hasOwnCode(api.response.fields, version) ? codes : [undefined, ...codes]
  const inner = (once ? [...new Set(rest)] : rest).sort()
  return [...(top && top !== '0' ? [`top ${top}`] : []), ...inner].join(' ') || 'nothing'
}

/**
 * Returns the error code of a struct, with a `!` if there is a message, and then the codes of the structs in
 * its arrays.
 */
function* codesOf(fields: Fields, version: number, value: Body): Iterable<string> {
  const present = Object.entries(fields).filter(([, field]) => hasVersion(field, version))
  const message = present.find(([name]) => MESSAGE.test(name))?.[0]
  for (const [name] of present) {
    if (CODE.test(name)) yield `${value[name]}${value[name] !== 0 && message && value[message] ? '!' : ''}`
  }
  for (const [name, field] of present) {
    const inner = field.kind === 'array' ? field.element?.fields : undefined
    for (const one of inner ? ((value[name] ?? []) as Body[]) : []) yield* codesOf(inner!, version, one)
  }
}

function hasOwnCode(fields: Fields, version: number): boolean {
  return Object.entries(fields).some(([name, field]) => CODE.test(name) && hasVersion(field, version))
}
