/**
 * Serves volumes over NBD. A connection has a handshake, then requests, and perhaps a goodbye.
 *
 * Invariant: only DISC detaches. A client that has merely lost its connection may still have a cache.
 */
import type { BlobLogs } from '../../../blob-log/blob-log.ts'
import type { Service, ServiceHost } from '../../service.ts'
import type { TcpClient } from '../../tcp-client.ts'
import type { VolumeMachine } from '../state/machine.ts'
import { ExportResolver } from './export-resolver.ts'
import { NbdHandshake } from './handshake.ts'
import { NbdMetrics } from './metrics.ts'
import { NbdSession } from './session.ts'
import { NbdTransmission } from './transmission.ts'

/** The time for the requests that are running when DISC arrives. */
const DRAIN_MS = 10_000

export function serveNbd(
  host: ServiceHost,
  volumes: BlobLogs<VolumeMachine>,
): Pick<Service, 'tcp' | 'close'> {
  const resolver = new ExportResolver(volumes)
  const metrics = new NbdMetrics(host.metrics)
  const load = { requests: 0 }
  const stopping = new AbortController()
  const serve = async (client: TcpClient) => {
    const session = new NbdSession(host, client, stopping.signal)
    const agreement = await new NbdHandshake(session, resolver).run()
    if (!agreement) return
    const transmission = new NbdTransmission(session, agreement, metrics, load)
    await transmission.run()
    const timer = host.clock.after(DRAIN_MS, () => client.close(), 'nbd-drain')
    await resolver.leave(
      agreement,
      transmission.drain().finally(() => timer.cancel()),
    )
  }
  return {
    tcp(client) {
      metrics.connections++
      return serve(client).finally(() => metrics.connections--)
    },
    close: () => stopping.abort(),
  }
}
