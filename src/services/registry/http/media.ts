/** The media types of the API. All of them are JSON. */
import { RegistryError } from '../state/errors.ts'

export const DEFAULT_TYPE = 'application/vnd.schemaregistry.v1+json'
/** In the order in which the registry prefers them. */
const TYPES = [DEFAULT_TYPE, 'application/vnd.schemaregistry+json', 'application/json']

/** Throws unless a body with this `Content-Type` is taken. */
export function requireBodyType(header: string | undefined): void {
  const type = header?.replace(/;.*/s, '').trim().toLowerCase()
  if (!type || TYPES.includes(type) || type === 'application/octet-stream' || type === '*/*') return
  throw new RegistryError(
    'UNSUPPORTED_MEDIA_TYPE',
    `the body has the type ${type}: send JSON with the header Content-Type: application/json`,
  )
}

/** Returns the type of the response for a header `Accept`. That of Java has a bare `*`, and `q=.2`. */
export function responseTypeOf(header: string | undefined): string {
  if (!header || header === '*/*' || header === DEFAULT_TYPE) return DEFAULT_TYPE
  const ranges = header
    .toLowerCase()
    .split(',')
    .map(range => ({
      type: range.split(';', 1)[0]!.trim(),
      quality: Number(/;\s*q=([\d.]+)/.exec(range)?.[1] ?? 1),
    }))
  // As in Confluent's registry, a type that is named does not beat a wildcard of the same quality.
  const scoreOf = (wanted: string) =>
    Math.max(
      0,
      ...ranges.map(({ type, quality }) =>
        type === wanted || /^(?:\*|(?:\*|application)\/\*)$/.test(type) ? quality : 0,
      ),
    )
  const scores = TYPES.map(scoreOf)
  const best = Math.max(...scores)
  if (best > 0) return TYPES[scores.indexOf(best)]!
  throw new RegistryError('NOT_ACCEPTABLE', `the registry can respond only with ${TYPES.join(', ')}`)
}
