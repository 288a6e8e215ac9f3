/** Serves the certificates that renew themselves (`loggerhead.certificates.source`) to tests. */
import { type Clock, pause } from '../base/clock.ts'
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import { certificateSourceOf } from '../settings/security/certificate-sources.ts'

const PATIENCE_MS = 60_000
const POLL_MS = 20

/** Waits until a broker has its certificates. Throws with the reason if that takes more than a minute. */
export async function whenCertified({ certificates }: BrokerContext, clock: Clock): Promise<void> {
  const deadline = clock.mono() + PATIENCE_MS
  for (;;) {
    const lacking = certificates.renewer?.status().find(({ chain }) => chain === undefined)
    if (!lacking) return
    if (Math.max(0, (lacking.retryAt ?? 0) - clock.wall()) > deadline - clock.mono())
      throw new Error(`there is no certificate from ${lacking.source}: ${lacking.problem}`)
    await pause(clock, POLL_MS, 'embedded-certificate')
  }
}

/** Returns what clients of the first listener must trust. `local` is the authority of the option `tls`. */
export function authorityOf({ config, certificates }: BrokerContext, local: string | undefined) {
  const source = certificateSourceOf(config, config.listeners[0]?.name ?? '')
  if (source === 'file') return local
  const authorities = source === 'cluster' ? certificates.renewer!.authorities() : []
  return authorities.map(({ chain }) => chain).join('') || undefined
}
