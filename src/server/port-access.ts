/**
 * Decides whether a client of one service could also use the port of another.
 * Only such a client gets that service's data, so opening a port exposes nothing more.
 *
 * The settings decide, because a broker cannot see a firewall. In doubt, the client is refused.
 */
import { canonicalIp } from '../base/ip-address.ts'
import { clientCertificatesOf } from '../certificates/listener-tls.ts'
import { formatEndpoint, hasTls } from '../services/endpoints.ts'
import type { Port } from '../services/port.ts'
import { isLoopback } from '../settings/listeners.ts'
import type { Config } from '../settings/load.ts'
import { isWildcard } from '../settings/quorum.ts'
import { switchOf } from '../settings/service-switches.ts'

export function notServedText({ title, name }: Pick<Port, 'title' | 'name'>): string {
  return `${title} is disabled on this broker: start it with ${switchOf(name)}=true`
}

/**
 * Returns why a client cannot use a port, with the remedy, or undefined if it can. The program that embeds a
 * broker needs no port. So there, a closed port counts as one on `localhost`.
 *
 * `entrance` has the endpoints through which the client may have come. The default is the health port.
 */
export function validatePortAccess(
  { name, title, setting, endpoints }: Port,
  clientHost: string,
  { config, isEmbedded, isDemo }: { config: Config; isEmbedded?: boolean; isDemo?: boolean | undefined },
  entrance: readonly { host: string }[] = [],
): string | undefined {
  // The visitor of a demo in a container is not on its machine, and the shop's data is invented.
  const isLocal = isDemo || isLoopback(canonicalIp(clientHost) ?? clientHost)
  if (endpoints.length === 0) {
    if (isEmbedded && isLocal) return undefined
    return notServedText({ title, name })
  }
  const outer = entrance.map(({ host }) => host).filter(host => !isLoopback(host))
  const entered = outer.length > 0 ? outer : [config.value('loggerhead.http.host')]
  // A client may come from another network than the one address on which a port listens.
  const isReached = (host: string) =>
    isLocal || isWildcard(host) || (!isLoopback(host) && entered.every(one => one === host))
  const reached = endpoints.filter(({ host }) => isReached(host))
  if (reached.length === 0)
    return (
      `${title} listens only on ${setting}=${endpoints.map(formatEndpoint)}: connect from the broker's ` +
      'machine, or change that setting to listen on all addresses'
    )
  const needsCertificate = clientCertificatesOf(config, name, 'SASL_SSL') === 'required'
  if (needsCertificate && reached.every(hasTls))
    return (
      `${title} requires a client certificate (listener.name.${name}.ssl.client.auth=required): use ` +
      `${setting} with a client that has one`
    )
  return undefined
}
