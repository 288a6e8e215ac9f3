/**
 * Finds the access key of a request: the fixed one of the settings, or one of the cluster.
 *
 * Invariant: a client on another machine always needs a key. So the port does not open to the network when
 * its last key is deleted.
 */
import type { HttpRequest } from '../../../../base/http/http.ts'
import { canonicalIp, isLoopbackIp } from '../../../../base/ip-address.ts'
import type { ServiceHost } from '../../../service.ts'
import { s3Error } from '../../state/errors.ts'

interface Host extends Pick<ServiceHost, 'auth'> {
  readonly settings: { value(name: `loggerhead.s3.${'access.key.id' | 'secret.access.key'}`): unknown }
}

export interface KeyLookup {
  /** Whether the client is ANONYMOUS with any key, or with none, and may do everything. */
  readonly isOpen: boolean
  find(accessKeyId: string): { readonly user: string; readonly secret: string } | undefined
}

/** A proxy on this machine adds one of these for a client that may be anywhere. */
const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-real-ip']

/** Returns whether every client needs a key. Then the port need not check the name in `Host`. */
export function needsKeys({ settings, auth }: Host): boolean {
  return Boolean(settings.value('loggerhead.s3.access.key.id')) || auth.accessKeys.areNeeded()
}

export function keyLookupFor(host: Host, request: Pick<HttpRequest, 'clientHost' | 'header'>): KeyLookup {
  const { settings, auth } = host
  const isLocal = () =>
    isLoopbackIp(canonicalIp(request.clientHost) ?? '') &&
    PROXY_HEADERS.every(name => request.header(name) === undefined)
  return {
    isOpen: !needsKeys(host) && isLocal(),
    find(accessKeyId) {
      const secret = settings.value('loggerhead.s3.secret.access.key')
      const isFixed = secret && accessKeyId === settings.value('loggerhead.s3.access.key.id')
      if (isFixed) return { user: accessKeyId, secret: String(secret) }
      const key = auth.accessKeys.find(accessKeyId)
      // Otherwise any client of the Kafka port could get around the fixed key's secret.
      if (key && secret && !auth.isProtected)
        throw s3Error(
          'InvalidAccessKeyId',
          'Keys other than the static one are accepted only if the cluster uses authentication or ACLs.',
        )
      return key
    },
  }
}
