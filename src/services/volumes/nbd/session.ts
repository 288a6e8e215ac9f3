/**
 * One client: who it is, and what the access rules allow it. A client without a certificate is the user
 * ANONYMOUS. The state machine checks the address list, in every command and every query.
 */
import { AclOperation } from '../../../security/acl.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { onBlobLog } from '../../api/rights.ts'
import { ruleAddressOf } from '../../exports/rules.ts'
import { retryUntilLeader } from '../../exports/wait-for-leader.ts'
import type { ServiceHost } from '../../service.ts'
import type { TcpClient } from '../../tcp-client.ts'
import { failVolume } from '../state/header.ts'

type Right = 'READ' | 'WRITE'

export class NbdSession {
  readonly host: ServiceHost
  readonly client: TcpClient
  /** Aborted when the broker stops. */
  readonly stopping: AbortSignal
  /** The client's address, in the form that the address lists use. */
  readonly address: string
  principal: Principal

  constructor(host: ServiceHost, client: TcpClient, stopping: AbortSignal) {
    this.host = host
    this.client = client
    this.stopping = stopping
    this.address = ruleAddressOf(client.host, host.auth)
    this.principal = { user: 'ANONYMOUS', host: client.host }
  }

  allows(right: Right, volume: string, isQuiet = true): boolean {
    const { auth } = this.host
    const required = onBlobLog(`__volume.${volume}`, AclOperation[right])
    return isQuiet ? auth.allows(this.principal, required) : auth.authorize(this.principal, required)
  }

  require(right: Right, volume: string): void {
    if (!this.allows(right, volume, false))
      failVolume(
        'AccessDenied',
        `the user ${this.principal.user} needs the permission ${right} on the topic __volume.${volume}`,
      )
  }

  /** Waits for a leader, for as long as the client does. */
  hold<Output>(attempt: () => Promise<Output>): Promise<Output> {
    return retryUntilLeader(this.host.clock, this.client.signal, attempt)
  }

  /** Closes the connection, because it has lost its volume or its rights. */
  expel(volume: string, { message }: Error): void {
    const { client, host } = this
    if (client.signal.aborted) return
    const fields = { event: 'volume-fenced', volume, client: client.host }
    host.logger.limited(
      `fenced ${volume}`,
      fields,
      `a client has lost the volume ${volume}: ${message}`,
      'warn',
    )
    client.close()
  }
}
