/**
 * Describes the port for health and metrics, at `loggerhead.http.host` and `loggerhead.http.port`.
 *
 * It must answer while other clients use up the limits of the broker. So it takes its connections from the
 * reserve, speaks only HTTP/1.1, and has small limits of its own. Services share these connections, so
 * a new client takes the place of an old one when the port is full.
 *
 * Without access rules, everyone who can reach the port can read the metrics. So the default is to listen on
 * the loopback addresses only.
 */

import { errorMessageOf } from '../base/built-ins.ts'
import { type Http1Limits, type HttpHandler, pathOf } from '../base/http/http.ts'
import { admissionPolicyOf, type LoginSettings } from '../broker/authentication/admission.ts'
import { type Endpoint, httpScheme, servedHttpPort } from '../services/endpoints.ts'
import { OPEN_SERVICES_TEXT } from '../services/http-port-texts.ts'
import type { Config } from '../settings/load.ts'
import { checksScraperPasswords } from './authentication.ts'
import { refuseCrossSite } from './cross-site.ts'
import { bindPort, type OpenPort, type PortContext, type PortTexts } from './port.ts'

const SETTING = 'loggerhead.http.port'
const PROBE_PATH = /^\/(?:health|livez|readyz)(?:\/|$)/
/** A scrape is too much work to be urgent, but the port keeps room for it. */
const METRICS_PATH = /^\/metrics(?:\/|$)/
const LIMITS: Http1Limits = { connectionsMax: 100, requestMs: 10_000 }

const TEXTS: Omit<PortTexts, 'isOpen'> = {
  tlsSetting: 'loggerhead.http.tls.enable',
  notServed: 'health checks and metrics over HTTP are disabled',
  isInUse: ({ port }) =>
    `${SETTING}=${port} is in use: stop the program that uses it, or choose another port or 0 for any free one, or set loggerhead.http.enable=false`,
  cannotListen: ({ host, port }, error) =>
    `cannot listen on loggerhead.http.host=${host} with ${SETTING}=${port} (${errorMessageOf(error)}): choose another address, or set loggerhead.http.enable=false`,
}

export function isMonitoringPath(path: string): boolean {
  return PROBE_PATH.test(path) || METRICS_PATH.test(path)
}

export function healthEndpointsOf(config: Config, port = servedHttpPort(config)): Endpoint[] {
  return port < 0 ? [] : [{ scheme: httpScheme(config), host: config.value('loggerhead.http.host'), port }]
}

function openNoticeOf(config: Config, port: number): string {
  const { isProtected, remote } = admissionPolicyOf({ config, settings: config })
  const { isOpen } = remote
  const hidesNames = isProtected && !isOpen && !config.value('loggerhead.http.metrics.public')
  const text = `health and metrics on port ${port} are open to every client that can reach it${hidesNames ? ', without the names of topics and groups' : ''}, because authorizer.class.name is not set`
  return isOpen && config.value('loggerhead.console.enable') ? `${text}. ${OPEN_SERVICES_TEXT}` : text
}

/**
 * Opens the port, unless it is switched off. Throws like `openPort`. `running` returns the settings that are
 * in force, once the broker has started.
 */
export function openHealthPort(
  context: PortContext,
  routes: HttpHandler,
  running: () => LoginSettings | undefined = () => undefined,
): Promise<OpenPort> {
  const { config, limiter, hostNames } = context
  const endpoints = healthEndpointsOf(config)
  const guarded = refuseCrossSite(routes, {
    hostNames,
    needsLogin: async () => admissionPolicyOf(running() ?? { config, settings: config }).needsLogin,
    isMonitoringPath,
    checksScraperPasswords: checksScraperPasswords(config),
    pagePath: '/',
  })
  const texts = { ...TEXTS, isOpen: (bound: number) => openNoticeOf(config, bound) }
  return bindPort(context, { name: 'http', setting: SETTING, endpoints }, texts, {
    admit: limiter.admitFromReserve,
    http1: { ...LIMITS, connectionsMax: limiter.fitReserve(LIMITS.connectionsMax) },
    evicts: { prefers: url => isMonitoringPath(pathOf(url)) },
    isUrgent: url => PROBE_PATH.test(pathOf(url)),
    async handler(request) {
      const response = await guarded(request)
      return { ...response, headers: { 'cache-control': 'no-store', ...response.headers } }
    },
  })
}
