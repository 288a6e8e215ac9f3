/** Prepares the servers of NFS that the benchmarks compare. */

import { startGanesha } from '../../compat-tests/exports/ganesha.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { MissingTool, type Place, prepareOurs, type Server } from '../blobs/servers.ts'
import { ask } from './clients.ts'

export interface FileServer extends Server {
  /** Returns the URL of the export, or of a path in it. */
  url(path?: string): string
}

const urlOf = (path: string, nfsPort: number, mountPort = nfsPort) =>
  `nfs://127.0.0.1${path}?nfsport=${nfsPort}&mountport=${mountPort}`

export async function loggerhead(place: Place, nodes: number, hasTurnMeter = false) {
  const settingsFor = (port: number) => ({ 'loggerhead.files.listeners': `nfs://127.0.0.1:${port}` })
  const ours = await prepareOurs(place, nodes, hasTurnMeter, settingsFor)
  const launch = async () => {
    await ours.broker.start()
    await ask(ours, 'PUT', '/files/bench', { rules: [{ range: '127.0.0.1', trustsRoot: true }] })
  }
  return { ...ours, launch, url: (path = '') => urlOf(`/bench${path}`, ours.ports[0]!) }
}

export const skip = (advice: string) => (error: Error) =>
  Promise.reject(new MissingTool(`${advice}: ${error.message}`))

const ganesha = (name: string, syncsNames: boolean) => async (): Promise<FileServer> => {
  const server = await startGanesha().catch(skip('Ganesha needs Debian and root'))
  return {
    name,
    ports: [server.nfsPort],
    pids: () => [server.pid],
    async launch() {
      if (syncsNames) await runOrThrow('chattr', ['+D', server.path]).catch(skip('TMPDIR must be on ext4'))
    },
    remove: server.stop,
    url: (path = '') => urlOf(server.path + path, server.nfsPort, server.mountPort),
  }
}

export const peers = {
  ganesha: ganesha('Ganesha', false),
  'ganesha-synced': ganesha('Ganesha that syncs names', true),
}
