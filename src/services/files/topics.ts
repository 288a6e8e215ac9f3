/** The blob logs, one for each file system. Like `definition`, this file is loaded by every start. */
import type { ServiceBlobLogs } from '../service.ts'
import type { FileSystemMachine } from './state/machine.ts'

export const fileSystemLogs: ServiceBlobLogs<FileSystemMachine> = {
  kind: 'blob logs',
  prefix: '__files.',
  noun: 'file system',
}
