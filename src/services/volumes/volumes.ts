/** Connects the parts of the server of volumes. */
import { runLeaderJob, sweepJob } from '../../blob-log/leader-job.ts'
import { serveAdminApi } from '../exports/api.ts'
import type { Service, ServiceHost } from '../service.ts'
import { volumeKind } from './kind.ts'
import { serveNbd } from './nbd/server.ts'
import type { settings } from './settings.ts'
import { type VolumeMachine, volumeMachine } from './state/machine.ts'
import { volumeLogs } from './topics.ts'

export const blobMachine: VolumeMachine = volumeMachine

export async function open(host: ServiceHost<typeof settings>): Promise<Service<VolumeMachine>> {
  const logs = await host.open(volumeLogs)
  return {
    ...serveNbd(host, logs),
    ...serveAdminApi(host, volumeKind, logs),
    leadBlobLog: leadership => runLeaderJob(sweepJob, leadership),
  }
}
