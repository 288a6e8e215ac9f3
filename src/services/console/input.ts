/** Reads the input of a route from a request, and checks it. */
import * as v from 'valibot'
import type { HttpRequest } from '../../base/http.ts'
import { type Route, refusal } from './route.ts'

const BODY_BYTES_MAX = 64 << 10

/** Returns the query of a GET request, or else its JSON body. `checkInput` must follow. */
export async function readInput(request: HttpRequest, route: Route): Promise<unknown> {
  if (request.method === 'GET') return fromQuery(request.url.replace(/^[^?]*/, ''), route.input)
  // A form of another site cannot send this type.
  if (!/^application\/json *(?:;|$)/i.test(request.header('content-type') ?? ''))
    throw refusal(415, 'UNSUPPORTED_MEDIA_TYPE', 'send the header Content-Type: application/json')
  const body = await request.body.read(route.bodyBytesMax ?? BODY_BYTES_MAX)
  try {
    return body.length === 0 ? {} : JSON.parse(String(body))
  } catch {
    throw refusal(400, 'INVALID_REQUEST', 'the body is not JSON')
  }
}

/** Returns an input with its defaults. Throws an `HttpError` that names the first wrong field. */
export function checkInput(input: unknown, route: Route): unknown {
  const result = v.safeParse(route.input, input, { abortEarly: true })
  if (result.success) return result.output
  const [issue] = result.issues
  const field = v.getDotPath(issue) ?? 'the input'
  // The library's messages repeat the value, which may be a password.
  const problem = issue.message.replace(/:? (?:but r|R)eceived [\s\S]*/, '')
  const ofKey = issue.expected === 'never' ? 'there is no such field' : 'this field is missing'
  throw refusal(400, 'INVALID_REQUEST', `${field}: ${problem.startsWith('Invalid key') ? ofKey : problem}`)
}

interface Shape {
  readonly type: string
  readonly wrapped?: Shape
  readonly item?: Shape
  readonly entries?: Readonly<Record<string, Shape>>
}

/** Converts the texts of a query to the types that a schema demands. An array repeats its name. */
function fromQuery(search: string, { entries = {} }: Shape): object {
  const query = new URLSearchParams(search)
  const fields = [...new Set(query.keys())].map(name => [name, convert(query.getAll(name), entries[name])])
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
