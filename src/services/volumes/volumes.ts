/** Connects the parts of the server of volumes. */
import { hasLetter } from '../../blob-log/records.ts'
import { type Job, keepRunning } from '../../blob-log/upkeep.ts'
import { serveOperators } from '../exports/api.ts'
import type { Service, ServiceHost } from '../service.ts'
import { volumeKind } from './kind.ts'
import { serveNbd } from './nbd/server.ts'
import type { settings } from './settings.ts'
import { type VolumeMachine, volumeMachine } from './state/machine.ts'

export const blobMachine: VolumeMachine = volumeMachine

const sweeping: Job<VolumeMachine> = {
  name: 'the sweep of old versions',
  delayAfter: key => (hasLetter(key, 'g') ? 0 : undefined),
  run: async volume => ((await volume.write('sweep', {})).isDone ? undefined : 0),
}

export async function open(host: ServiceHost<typeof settings>): Promise<Service<VolumeMachine>> {
  return {
    ...serveNbd(host, await host.blobLogs<VolumeMachine>()),
    ...(await serveOperators(host, volumeKind)),
    leadBlobLog: leadership => keepRunning(sweeping, leadership, host.clock),
  }
}
