/**
 * Opens the port on which an authority validates the names of the cluster (ACME). It listens on all
 * addresses, and serves only the answers to challenges, which are no secret. Like the port for health, it
 * takes its connections from the reserve, so that a flood of Kafka's clients cannot stop a renewal.
 */
import { logListenerError } from '../base/connection-fault.ts'
import type { Http1Limits, HttpHandler } from '../base/http/http.ts'
import { bindEndpoints, type OpenPort, type PortContext, PortError, type PortTexts } from './port.ts'

const PATH = '/.well-known/acme-challenge/'
const LIMITS: Http1Limits = { connectionsMax: 50, requestMs: 10_000 }

/**
 * Returns undefined if the challenge needs no port of its own. Throws like `openPort`. `others` has the
 * addresses of the broker's other ports, by name.
 */
export async function openChallengePort(
  context: PortContext,
  others: Readonly<Record<string, OpenPort['addresses']>>,
): Promise<OpenPort | undefined> {
  const { config, certificates, limiter, http } = context
  const challenge = config.value('loggerhead.acme.challenge')
  const isPlain = challenge === 'http-01'
  const setting = isPlain ? 'loggerhead.acme.http.port' : 'loggerhead.acme.tls.port'
  const port = config.value(setting)
  if (challenge === 'dns-01' || port < 0) return undefined
  const answering = Object.keys(others).filter(name => certificates.byPort.get(name)?.answerChallenge)
  if (!isPlain && answering.some(name => others[name]!.some(one => one.port === port))) return undefined
  // Kafka's listeners are not bound yet, so the operating system would blame them for the conflict.
  const listener = config.listeners.find(one => port > 0 && one.port === port)
  if (listener && certificates.byListener.get(listener.name)?.answerChallenge) return undefined
  if (listener)
    throw new PortError(
      `${setting}=${port} is the port of the listener ${listener.name}, which cannot answer ${challenge}: choose another port, or another loggerhead.acme.challenge`,
    )
  const texts: PortTexts = {
    tlsSetting: setting,
    notServed: `cannot answer the ${challenge} challenge on this broker`,
    isOpen: undefined,
    isInUse: () =>
      `${setting}=${port} is in use: stop the program that uses it, or choose another port and let that program forward the challenges`,
    cannotListen: (_, error) =>
      `cannot listen on ${setting}=${port} (${String(error)}): give the process the capability CAP_NET_BIND_SERVICE, or choose another port and forward this one to it`,
  }
  const handler: HttpHandler = async ({ url }) => {
    const token = url.startsWith(PATH) ? url.slice(PATH.length) : ''
    const body = isPlain ? certificates.renewer?.acme?.answerHttp(token) : undefined
    return { status: body ? 200 : 404, headers: { 'content-type': 'text/plain' }, body: body ?? '' }
  }
  const endpoints = [{ scheme: isPlain ? 'http' : 'https', host: '', port } as const]
  return bindEndpoints(context, { name: 'acme', setting, endpoints }, texts, (address, tls) =>
    http.serve(address, {
      admit: limiter.admitFromReserve,
      http1: { ...LIMITS, connectionsMax: limiter.fitReserve(LIMITS.connectionsMax) },
      evicts: { prefers: () => false },
      handler,
      tls,
      failed: error => logListenerError(context.logger, error),
    }),
  )
}
