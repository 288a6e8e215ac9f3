/** Reads the input of a route from a request, and checks it. */

import * as v from 'valibot'
import { type HttpRequest, queryOf } from '../../base/http/http.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { apiError } from './failure.ts'

const BODY_BYTES_MAX = 64 << 10
/** `JSON.parse` cannot pause, and needs a second for the millions of values that fit into a large body. */
const VALUES_MAX = 40_000
const SLICE_BYTES = 256 << 10
const [QUOTE, BACKSLASH, COMMA, BRACKET, BRACE] = Buffer.from('"\\,[{')

/** Returns the JSON body of a request. `checkInput` must follow. */
export async function readJsonBody(
  request: HttpRequest,
  budget: SchedulingGroup,
  bytesMax = BODY_BYTES_MAX,
): Promise<unknown> {
  // A form of another site cannot send this type.
  if (!/^application\/json *(?:;|$)/i.test(request.header('content-type') ?? ''))
    throw apiError(415, 'UNSUPPORTED_MEDIA_TYPE', 'send the header Content-Type: application/json')
  const body = await request.body.read(bytesMax)
  await requireFewValues(body, budget)
  try {
    return body.length === 0 ? {} : JSON.parse(String(body))
  } catch {
    throw apiError(400, 'INVALID_REQUEST', 'the body is not valid JSON')
  }
}

async function requireFewValues(json: Buffer, budget: SchedulingGroup): Promise<void> {
  let values = 0
  let isInString = false
  for (let at = 0; at < json.length;) {
    for (const end = Math.min(json.length, at + SLICE_BYTES); at < end; at++) {
      const byte = json[at]
      if (byte === QUOTE) isInString = !isInString
      else if (byte === BACKSLASH) at++
      else if (!isInString && (byte === COMMA || byte === BRACKET || byte === BRACE)) values++
    }
    if (values > VALUES_MAX)
      throw apiError(413, 'REQUEST_TOO_LARGE', `the body has more than ${VALUES_MAX} values`)
    await budget.pause()
  }
}

/** Returns an input with its defaults. Throws an `HttpError` that names the first wrong field. */
export function checkInput<Schema extends v.GenericSchema>(
  input: unknown,
  schema: Schema,
): v.InferOutput<Schema> {
  const result = v.safeParse(schema, input, { abortEarly: true })
  if (result.success) return result.output
  const [issue] = result.issues
  const field = v.getDotPath(issue) ?? 'the input'
  // The library's messages repeat the value, which may be a password.
  const problem = issue.message
    .replace('Invalid length: Expected !0', 'this must not be empty')
    .replace(/:? (?:but r|R)eceived [\s\S]*/, '')
  const ofKey = issue.expected === 'never' ? 'unknown field' : 'this field is missing'
  throw apiError(400, 'INVALID_REQUEST', `${field}: ${problem.startsWith('Invalid key') ? ofKey : problem}`)
}

interface Shape {
  readonly type: string
  readonly wrapped?: Shape
  readonly item?: Shape
  readonly entries?: Readonly<Record<string, Shape>>
}

/** Returns the query of a URL, with the types that a schema demands. An array repeats its name. */
export function readQuery(url: string, { entries = {} }: Shape): object {
  // `getAll` for each name would take seconds, because a URL of HTTP/2 has room for 15,000 names.
  const byName = Map.groupBy(queryOf(url), ([name]) => name)
  const fields = Array.from(byName, ([name, pairs]) => {
    const texts = pairs.map(([, text]) => text)
    return [name, convert(texts, entries[name])]
  })
  return Object.fromEntries(fields)
}

function convert(texts: readonly string[], shape: Shape | undefined): unknown {
  if (shape?.wrapped) return convert(texts, shape.wrapped)
  if (shape?.item) return texts.map(text => convert([text], shape.item))
  const text = texts.at(-1)!
  if (shape?.type === 'number' && text.trim() !== '') return Number(text)
  if (shape?.type === 'boolean' && (text === 'true' || text === 'false')) return text === 'true'
  return text
}

/** The name of a topic, by Kafka's rules. */
export const topicName = v.pipe(
  v.string(),
  v.regex(/^(?!\.\.?$)[\w.-]{1,249}$/, 'a topic name consists of up to 249 letters, digits, ., _ and -'),
)

export const nonNegativeInteger = v.pipe(v.number(), v.safeInteger(), v.minValue(0))
export const partitionNumber = v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(2 ** 31 - 1))

export function integerBetween(min: number, max = 2 ** 31 - 1) {
  return v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max))
}
