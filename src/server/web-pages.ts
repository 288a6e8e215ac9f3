/**
 * Keeps the pages of web sites away from the HTTP ports of a broker. Otherwise such a page could use the
 * browser of its reader to read and change the key-value store. It has three ways:
 *
 *     the page sends a request           refused, because `Sec-Fetch-Site` or `Origin` shows another site
 *     it loads a value as a script       browsers send those headers only to localhost or with TLS, so each
 *                                        answer also forbids this use
 *     its own name comes to mean ours    (DNS rebinding) refused, because `Host` is no name of the broker
 *
 * The name does not matter if clients must log in, because a browser keeps passwords by name. Nor does it for
 * health and metrics, whose clients use any name. Pages cannot use gRPC, which needs no such checks.
 */
import type { WebRequest, WebResponse } from '../base/web.ts'
import type { Config } from '../broker/settings/load.ts'
import { parseStoreAddress } from '../broker/settings/store-listeners.ts'

const SETTING = 'loggerhead.http.names'
/** The names that no web site can have, although they have a dot. */
const PRIVATE_NAMES = ['*.localhost', '*.svc', '*.cluster.local', '*.docker.internal']
const MONITORING_PATH = /^\/(?:health|livez|readyz|metrics)(?:[/?]|$)/
const HEADERS = { 'x-content-type-options': 'nosniff', 'cross-origin-resource-policy': 'same-origin' }

type Request = Pick<WebRequest, 'url' | 'header'>
type Refusal = WebResponse & { readonly body: string }

/** Returns a function that answers like `answer`, but not to the pages of web sites. */
export function refusePages<R extends Request, A extends WebResponse>(
  answer: (request: R) => Promise<A>,
  config: Config,
  needsLogin: () => Promise<boolean>,
): (request: R) => Promise<A | Refusal> {
  const patterns = [...PRIVATE_NAMES, ...config.value(SETTING), ...ownNamesOf(config)].map(normalized)
  return async request => {
    const { url, header } = request
    const isMonitoring = MONITORING_PATH.test(url)
    const host = header(':authority') ?? header('host') ?? ''
    // Prometheus has links to the metrics of its targets.
    const isLink = isMonitoring && header('sec-fetch-dest') === 'document'
    if (!isLink && isOfOtherSite(header, host)) return refusal('requests of other web sites are refused')
    const name = normalized(host.replace(/:\d*$/, ''))
    if (!isMonitoring && !isAllowed(name, patterns) && !(await needsLogin()))
      return refusal(
        `${name} is no name of this broker: use its IP address, or add the name to ${SETTING} (--host-whitelist)`,
      )
    const answered = await answer(request)
    return { ...answered, headers: { ...answered.headers, ...HEADERS } }
  }
}

function isOfOtherSite(header: Request['header'], host: string): boolean {
  const [site, origin] = [header('sec-fetch-site'), header('origin')]
  // Another port of this machine is the `same-site`. With `none`, the user has typed the address.
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  return origin !== undefined && URL.parse(origin)?.host !== host
}

/** Returns the names of this broker that other settings contain. */
function ownNamesOf(config: Config): string[] {
  const stores = ['loggerhead.kv.listeners', 'loggerhead.kv.advertised.listeners'] as const
  return [
    config.value('loggerhead.http.host'),
    ...stores.flatMap(name => config.value(name).map(text => parseStoreAddress(text).host)),
    ...config.listeners.flatMap(({ host, advertised }) => [host, advertised?.host ?? '']),
  ]
}

function normalized(name: string): string {
  return name.toLowerCase().replace(/\.$/, '')
}

/** Returns whether a name is allowed. That of a web site has a dot, and is no IP address. */
function isAllowed(name: string, patterns: readonly string[]): boolean {
  if (!name.includes('.') || /^(?:[\d.]+|\[.*\])$/.test(name)) return true
  return patterns.some(one => (one.startsWith('*') ? name.endsWith(one.slice(1)) : name === one))
}

function refusal(reason: string): Refusal {
  return {
    status: 403,
    headers: { 'content-type': 'text/plain; charset=utf-8', ...HEADERS },
    body: `${reason}\n`,
  }
}
