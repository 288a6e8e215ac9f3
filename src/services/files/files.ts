/** Connects the parts of the file server. */
import { serveAdminApi } from '../exports/api.ts'
import type { Service, ServiceHost } from '../service.ts'
import { fileSystemKind } from './kind.ts'
import { runFileSystemJobs } from './leader-jobs.ts'
import { openNfs } from './nfs/server.ts'
import type { settings } from './settings.ts'
import { type FileSystemMachine, fileSystemMachine } from './state/machine.ts'

export const blobMachine: FileSystemMachine = fileSystemMachine

export async function open(host: ServiceHost<typeof settings>): Promise<Service<FileSystemMachine>> {
  return {
    ...(await serveAdminApi(host, fileSystemKind)),
    tcp: openNfs(host, await host.blobLogs<FileSystemMachine>()),
    leadBlobLog: leadership => runFileSystemJobs(leadership, host.clock),
  }
}
