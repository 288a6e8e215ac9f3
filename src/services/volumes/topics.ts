/** The blob logs, one for each volume. Like `definition`, this file is loaded by every start. */
import type { ServiceBlobLogs } from '../service.ts'
import type { VolumeMachine } from './state/machine.ts'

export const volumeLogs: ServiceBlobLogs<VolumeMachine> = {
  kind: 'blob logs',
  prefix: '__volume.',
  noun: 'volume',
}
