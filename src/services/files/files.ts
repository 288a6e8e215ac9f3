/** Connects the parts of the file server. */
import { serveAdminApi } from '../exports/api.ts'
import type { Service, ServiceHost } from '../service.ts'
import { fileSystemKind } from './kind.ts'
import { runFileSystemJobs } from './leader-jobs.ts'
import { openNfs } from './nfs/server.ts'
import type { settings } from './settings.ts'
import { type FileSystemMachine, fileSystemMachine } from './state/machine.ts'
import { fileSystemLogs } from './topics.ts'

export const blobMachine: FileSystemMachine = fileSystemMachine

export async function open(host: ServiceHost<typeof settings>): Promise<Service<FileSystemMachine>> {
  const logs = await host.open(fileSystemLogs)
  return {
    ...serveAdminApi(host, fileSystemKind, logs),
    tcp: openNfs(host, logs),
    leadBlobLog: leadership => runFileSystemJobs(leadership, host.clock),
  }
}
