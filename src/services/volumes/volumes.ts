/** Connects the parts of the server of volumes. */
import { runLeaderJob, sweepJob } from '../../blob-log/leader-job.ts'
import { serveAdminApi } from '../exports/api.ts'
import type { Service, ServiceHost } from '../service.ts'
import { volumeKind } from './kind.ts'
import { serveNbd } from './nbd/server.ts'
import type { settings } from './settings.ts'
import { type VolumeMachine, volumeMachine } from './state/machine.ts'

export const blobMachine: VolumeMachine = volumeMachine

export async function open(host: ServiceHost<typeof settings>): Promise<Service<VolumeMachine>> {
  return {
    ...serveNbd(host, await host.blobLogs<VolumeMachine>()),
    ...(await serveAdminApi(host, volumeKind)),
    leadBlobLog: leadership => runLeaderJob(sweepJob, leadership, host.clock),
  }
}
