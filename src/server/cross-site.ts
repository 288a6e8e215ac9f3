/**
 * Keeps the pages of web sites away from the HTTP ports of a broker. Otherwise such a page could use the
 * browser of its reader to read and change the key-value store. It has three ways:
 *
 *     the page sends a request           refused, because `Sec-Fetch-Site` or `Origin` shows another site
 *     it loads a value as a script       browsers send those headers only to localhost or with TLS, so each
 *                                        answer also forbids this use
 *     its own name comes to mean ours    (DNS rebinding) refused, because `Host` is no name of the broker
 *
 * The name does not matter if clients must log in, because a browser keeps passwords by name. Metrics may
 * need no login, so they are served under another name only to a scraper whose password is checked. Load
 * balancers probe under any name: they get the status, but not the reasons, which name topics and groups.
 * Pages cannot use gRPC.
 *
 * A port may allow chosen origins. Their pages get the headers of CORS (Fetch Standard, §3.3).
 */
import { type HttpHandler, type HttpRequest, type HttpResponse, pathOf } from '../base/http/http.ts'
import { responseTo } from '../base/http/http-exchange.ts'
import { canonicalName } from '../base/network.ts'
import { parseBasicAuth } from '../security/password-authenticator.ts'
import { isOfOtherSite, type Port } from '../services/port.ts'
import { jsonResponse } from '../services/router.ts'
import type { Config } from '../settings/load.ts'

const SETTING = 'loggerhead.http.allowed.hosts'
/** The names that no web site can have, although they have a dot. */
const PRIVATE_NAMES = ['*.localhost', '*.svc', '*.cluster.local', '*.docker.internal']
/** Addresses that lead to this machine, but to which browsers send no `Sec-Fetch-Site`. */
const LOOPBACK_ALIAS = /^(?:0\.0\.0\.0|\[::\]|\[::ffff:(?:7f..|0):\w+\])$/
const HEADERS = { 'x-content-type-options': 'nosniff', 'cross-origin-resource-policy': 'same-origin' }

type Headers = HttpResponse['headers']

export interface CrossSiteRules {
  /** The names from `hostNamesOf`. */
  readonly hostNames: readonly string[]
  needsLogin(): Promise<boolean>
  /**
   * Returns whether this port has health or metrics at a path. On another port, it may name a user's data.
   */
  isMonitoringPath(path: string): boolean
  /** Whether the handler refuses a wrong password for the metrics. */
  readonly checksScraperPasswords: boolean
  /** The path of a page that has no data by itself. Other sites may link to it. */
  readonly pagePath?: string
  /** Whether the handler itself decides which pages it serves; see `PortDescription`. */
  readonly checksOrigins?: boolean | undefined
  /** The origins whose pages may use the port, or `*`, and the setting that has them. */
  readonly origins?: { readonly setting: string; readonly allowed: readonly string[] } | undefined
}

/** Returns a handler that answers like `handler`, but not to the pages of web sites. */
export function refuseCrossSite(handler: HttpHandler, rules: CrossSiteRules): HttpHandler {
  const { hostNames, needsLogin, isMonitoringPath, pagePath, checksOrigins, origins } = rules
  const hasPassword = ({ header }: HttpRequest) =>
    rules.checksScraperPasswords && parseBasicAuth(header('authorization')) !== undefined
  return async request => {
    const { method, url, header } = request
    const path = pathOf(url)
    const isRead = method === 'GET' || method === 'HEAD'
    const isMonitoring = isRead && isMonitoringPath(path)
    const host = header(':authority') ?? header('host') ?? ''
    // Prometheus has links to the metrics of its targets, and a runbook has links to the page.
    const isLink = (isMonitoring || (isRead && path === pagePath)) && header('sec-fetch-dest') === 'document'
    const cors = corsHeadersOf(header('origin'), origins?.allowed)
    if (!isLink && !cors && !checksOrigins && isOfOtherSite(header, host))
      return refusal(
        `cross-site requests are rejected${origins ? `, unless their origin is in ${origins.setting}` : ''}`,
      )
    if (cors && method === 'OPTIONS') return preflightOf(header, cors)
    const name = canonicalName(host.replace(/:\d*$/, ''))
    const isKnown = isAllowed(name, hostNames) && !(isOfBrowser(header) && LOOPBACK_ALIAS.test(name))
    const mayBePage = !isKnown && !(isMonitoring ? hasPassword(request) : await needsLogin())
    if (mayBePage && (!isMonitoring || path === '/metrics'))
      return refusal(
        `${name} is not a known host name of this broker: use its IP address, or add the name to ` +
          `${SETTING} (--host-whitelist)`,
        cors,
      )
    const answered = await handler(request).catch(responseTo)
    const shown = mayBePage && path === '/health/ready' ? onlyStatus(answered) : answered
    return { ...shown, headers: { ...HEADERS, ...shown.headers, ...cors } }
  }
}

function onlyStatus({ status, body }: HttpResponse): HttpResponse {
  return jsonResponse(status, { status: JSON.parse(String(body)).status })
}

/** Returns whether a request looks like a browser's. Some let a script change both headers. */
function isOfBrowser(header: HttpRequest['header']): boolean {
  // The `fetch` of Node sends a star.
  return header('user-agent')?.startsWith('Mozilla/') || (header('accept-language') ?? '*') !== '*'
}

/** Returns the headers that let a page read a response, or undefined if its origin is not allowed. */
function corsHeadersOf(origin: string | undefined, allowed: readonly string[] = []): Headers {
  if (origin === undefined) return undefined
  const shared = { 'access-control-expose-headers': 'retry-after, www-authenticate', vary: 'origin' }
  if (allowed.includes(origin))
    return { ...shared, 'access-control-allow-origin': origin, 'access-control-allow-credentials': 'true' }
  // With `*`, a browser does not add the passwords and certificates that it keeps for the user.
  return allowed.includes('*') ? { ...shared, 'access-control-allow-origin': '*' } : undefined
}

/** Returns the response to the question that a browser asks before a request. That has no login. */
function preflightOf(header: HttpRequest['header'], cors: Headers): HttpResponse {
  const asked = header('access-control-request-headers')?.match(/[\w-]+/g) ?? []
  const headers = {
    ...cors,
    'access-control-allow-methods': 'GET, POST, PUT, DELETE',
    'access-control-allow-headers': asked.join(', '),
    'access-control-allow-private-network': 'true',
    'access-control-max-age': '600',
  }
  return { status: 204, headers }
}

/** Returns the names under which clients may address this broker. A name may begin with `*`. */
export function hostNamesOf(config: Config, ports: readonly Port[]): string[] {
  const addresses = [
    ...ports.flatMap(({ endpoints, advertised = [] }) => [...endpoints, ...advertised]),
    ...config.listeners.flatMap(listener => [listener, listener.advertised ?? listener]),
  ]
  const hosts = [config.value('loggerhead.http.host'), ...addresses.map(({ host }) => host)]
  const certified = [
    ...config.value('loggerhead.acme.names'),
    ...config.value('loggerhead.certificates.names'),
  ]
  return [...PRIVATE_NAMES, ...config.value(SETTING), ...certified, ...hosts].map(canonicalName)
}

/** Returns whether a name is allowed. That of a web site has a dot, and is no IP address. */
function isAllowed(name: string, patterns: readonly string[]): boolean {
  if (!name.includes('.') || /^(?:[\d.]+|\[.*\])$/.test(name)) return true
  return patterns.some(one => (one.startsWith('*') ? name.endsWith(one.slice(1)) : name === one))
}

function refusal(reason: string, cors?: Headers): HttpResponse {
  return {
    status: 403,
    headers: { 'content-type': 'text/plain; charset=utf-8', ...HEADERS, ...cors },
    body: `${reason}\n`,
  }
}
