/** Connects the parts of the file server. */
import type { Service, ServiceHost } from '../service.ts'
import type { settings } from './settings.ts'
import { type FileSystemMachine, fileSystemMachine } from './state/machine.ts'
import { keepUp } from './upkeep.ts'

export const blobMachine = fileSystemMachine

export async function open(host: ServiceHost<typeof settings>): Promise<Service<FileSystemMachine>> {
  return {
    leadBlobLog: leadership => keepUp(leadership, host.clock),
  }
}
