/**
 * Warns if tiered storage uploads to this broker's own S3 port. The first upload loads the object store, so
 * the check costs a start nothing.
 */
import { canonicalIp } from '../../base/ip-address.ts'
import { addressOfUrl } from '../../base/network.ts'
import type { ServiceHost } from '../service.ts'

export async function warnOfOwnEndpoint({
  settings,
  unchecked: { network },
  membership,
  logger,
}: Pick<ServiceHost, 'settings' | 'unchecked' | 'membership' | 'logger'>): Promise<void> {
  const url = URL.parse(settings.value('loggerhead.remote.endpoint') ?? '')
  if (!url) return
  const plain = (host: string) => canonicalIp(host) ?? host
  const { host: name, port } = addressOfUrl(url)
  const ips = (await network.lookUp(name).catch(() => [])).map(plain)
  if (membership.addresses().some(own => own.port === port && ips.includes(plain(own.host))))
    logger.warn(
      { event: 'remote-is-local', endpoint: url.origin },
      "loggerhead.remote.endpoint is this cluster's own S3 port, so tiering frees no space and tiered " +
        'records would be lost with the cluster; use an external object store',
    )
}
