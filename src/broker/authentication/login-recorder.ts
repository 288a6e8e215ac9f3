/**
 * Writes the public keys of brokers and the logouts of users to the metadata, through the controller; see
 * `security/signed-login`. Both changes are idempotent, so a broker may repeat them.
 */
import { type Clock, withTimeout } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { AccessChange } from '../../cluster/metadata/access-records.ts'
import type { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { isFailoverError } from '../../protocol/call-error.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { peerMethod } from '../../protocol/peer-method.ts'
import type { Logout } from '../../security/login-records.ts'
import { SignedLogins } from '../../security/signed-login.ts'

type Request = { readonly publicKey: string } | { readonly account: string; readonly logout: Logout }

/** A login waits this long for the controller. Clients such as etcdctl give up after two seconds. */
const PUBLISH_MS = 1_000
const LOGOUT_MS = 5_000

const recordMethod = peerMethod<Request>('logins.record', { idempotency: 'idempotent' })

export function openSignedLogins(
  cluster: Cluster,
  { clock, random, logger }: { clock: Clock; random: Random; logger: Logger },
): SignedLogins {
  const { leaders, metadata, admin } = cluster
  leaders.handleAsController(recordMethod, (request, { nodeId }) =>
    admin.changeAccess(() => ({ changes: decide(request, nodeId, metadata), result: undefined })),
  )

  function record(request: Request, timeoutMs: number): Promise<void> {
    const late = () => new KafkaError('REQUEST_TIMED_OUT', 'the controller did not respond')
    const call = leaders.callController(recordMethod, request, { timeoutMs, searchMs: timeoutMs })
    return withTimeout(clock, timeoutMs, call, late, 'record-login')
  }

  return new SignedLogins({
    nodeId: cluster.nodeId,
    records: metadata.logins,
    clock,
    random: random.fork('signed-logins'),
    publish: publicKey =>
      record({ publicKey }, PUBLISH_MS).catch(error => {
        const text = `other brokers do not accept this broker's login tokens yet: ${error}`
        logger.limited('login-key', { event: 'login-key-unpublished' }, text)
      }),
    revoke: (account, logout) =>
      record({ account, logout }, LOGOUT_MS).catch(error => {
        if (!isFailoverError(error)) throw error
        throw new KafkaError(
          'REQUEST_TIMED_OUT',
          'no controller responded, so the token may still be valid: log out again when the cluster is healthy',
        )
      }),
  })
}

function decide(request: Request, sender: number, { logins, registrations }: MetadataImage): AccessChange[] {
  if ('logout' in request) {
    const { account, logout } = request
    return [{ type: 'logouts', account, value: logins.withLogout(account, logout) }]
  }
  const removed = [...logins.keys.keys()].filter(nodeId => !registrations.has(nodeId))
  return [
    ...removed.map(nodeId => ({ type: 'loginKeys', nodeId, value: null }) as const),
    { type: 'loginKeys', nodeId: sender, value: logins.withKey(sender, request.publicKey) },
  ]
}
