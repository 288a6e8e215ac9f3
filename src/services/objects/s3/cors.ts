/** Reads the CORS rules of a bucket, and applies them to the requests of web pages (Fetch Standard, §3.3). */
import { type HttpResponse, isHeaderName } from '../../../base/http/http.ts'
import type { CorsRule } from '../state/configuration.ts'
import { s3Error } from '../state/errors.ts'
import type { S3Call } from './operation.ts'
import { malformedXml, readXml, type XmlFields, type XmlNode } from './xml.ts'

const RULES_MAX = 100
const METHODS = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE']
/** Each header that a preflight names is compared with all allowed ones, so their number needs a bound. */
const ASKED_HEADERS_MAX = 100

export async function readCors(call: S3Call): Promise<CorsRule[]> {
  const rules = (await readXml(call, 'CORSConfiguration')).only('CORSRule').children
  if (rules.length === 0 || rules.length > RULES_MAX)
    throw malformedXml(`A CORS configuration must have 1 to ${RULES_MAX} rules.`)
  return rules.map(ruleOf)
}

function ruleOf(node: XmlNode): CorsRule {
  node.only('ID', 'AllowedOrigin', 'AllowedMethod', 'AllowedHeader', 'ExposeHeader', 'MaxAgeSeconds')
  const list = (name: string, isValid: (text: string) => boolean) =>
    node.all(name).map(element => {
      const text = element.text.trim()
      if (!isValid(text) || /\*.*\*/.test(text))
        throw s3Error('InvalidRequest', `${name} cannot be "${text}".`)
      return text
    })
  const origins = list('AllowedOrigin', text => text !== '')
  const methods = list('AllowedMethod', text => METHODS.includes(text))
  const headers = list('AllowedHeader', isHeaderName)
  const exposed = list('ExposeHeader', isHeaderName)
  const maxAgeSeconds = list('MaxAgeSeconds', text => /^\d{1,10}$/.test(text)).map(Number)[0]
  if (!origins[0] || !methods[0]) throw malformedXml('A CORSRule requires AllowedOrigin and AllowedMethod.')
  return { id: node.find('ID')?.text, origins, methods, headers, exposed, maxAgeSeconds }
}

export function corsFields(rules: readonly CorsRule[]): XmlFields {
  return {
    CORSRule: rules.map(rule => ({
      ID: rule.id,
      AllowedOrigin: rule.origins,
      AllowedMethod: rule.methods,
      AllowedHeader: rule.headers,
      ExposeHeader: rule.exposed,
      MaxAgeSeconds: rule.maxAgeSeconds,
    })),
  }
}

/** Returns the headers of the first rule that allows a request or a preflight, or undefined if none does. */
export function corsHeadersOf(
  rules: readonly CorsRule[],
  method: string,
  headers: ReadonlyMap<string, string>,
): Record<string, string> | undefined {
  const origin = headers.get('origin') ?? ''
  const isPreflight = method === 'OPTIONS'
  const wanted = isPreflight ? (headers.get('access-control-request-method') ?? '') : method
  const asked =
    (isPreflight &&
      headers
        .get('access-control-request-headers')
        ?.toLowerCase()
        .match(/[^\s,]+/g)) ||
    []
  if (asked.length > ASKED_HEADERS_MAX) return undefined
  const rule = rules.find(
    one =>
      one.methods.includes(wanted) &&
      matches(one.origins, origin) &&
      asked.every(name => matches(one.headers, name)),
  )
  if (!rule) return undefined
  const isForAll = rule.origins.includes('*')
  return {
    'access-control-allow-origin': isForAll ? '*' : origin,
    'access-control-allow-methods': rule.methods.join(', '),
    ...(!isForAll && { 'access-control-allow-credentials': 'true' }),
    ...(asked[0] && { 'access-control-allow-headers': asked.join(', ') }),
    ...(rule.exposed[0] && { 'access-control-expose-headers': rule.exposed.join(', ') }),
    ...(rule.maxAgeSeconds !== undefined && { 'access-control-max-age': `${rule.maxAgeSeconds}` }),
    ...(isPreflight && { 'access-control-allow-private-network': 'true' }),
  }
}

/** Answers the question that a browser asks before a request. It has no signature. */
export function preflightOf(headers: ReadonlyMap<string, string>, isAllowed: boolean): HttpResponse {
  if (!headers.has('origin') || !headers.has('access-control-request-method'))
    throw s3Error('InvalidRequest', 'OPTIONS requires Origin and Access-Control-Request-Method.')
  if (!isAllowed) throw s3Error('AccessForbidden')
  return {
    status: 200,
    headers: { vary: 'origin, access-control-request-headers, access-control-request-method' },
  }
}

/** Returns whether one of some patterns matches a text in lower case. A pattern has at most one `*`. */
function matches(patterns: readonly string[], text: string): boolean {
  return patterns.some(pattern => {
    const [start, end] = pattern.toLowerCase().split('*') as [string, string?]
    return end === undefined
      ? text === start
      : text.startsWith(start) && text.slice(start.length).endsWith(end)
  })
}
