/** Prepares the servers of NBD that the benchmarks compare, and their volumes. */

import { globSync } from 'node:fs'
import { join } from 'node:path'
import { run, runOrThrow, until } from '../../test/support/harness/process.ts'
import { type Place, peer, portsFor, prepareOurs, type Server } from '../blobs/servers.ts'
import { ask, PATIENCE, requireFile } from './clients.ts'

export interface VolumeServer extends Server {
  /** Creates an empty volume, and returns the name under which a client may write it. */
  create(name: string, bytes: number): Promise<string>
}

export async function loggerhead(place: Place, nodes: number, hasTurnMeter = false) {
  const settingsFor = (port: number) => ({ 'loggerhead.volumes.listeners': `nbd://127.0.0.1:${port}` })
  const ours = await prepareOurs(place, nodes, hasTurnMeter, settingsFor)
  const create = (name: string, size: number) =>
    ask(ours, 'PUT', `/volumes/${name}`, { size }).then(() => `${name}/bench`)
  return { ...ours, create, launch: async () => void (await ours.broker.start()) }
}

const nbdkit = (title: string, isSynced: boolean) =>
  peer(title, async folder => {
    const root = await requireFile('/usr/bin/nbdkit', 'nbdkit')
    const part = (name: string) => (root ? globSync(`${root}/**/nbdkit-${name}-*.so`)[0]! : name)
    const ports = await portsFor(1)
    const flags = ['--foreground', '--ipaddr=127.0.0.1', `--port=${ports[0]}`, '--threads=32']
    const plugin = [part('file'), `dir=${folder}`]
    const served = isSynced ? [`--filter=${part('fua')}`, ...plugin, 'fuamode=force'] : plugin
    const isUp = async () => (await run('nbdinfo', ['--list', `nbd://127.0.0.1:${ports[0]}`])).code === 0
    return {
      ports,
      commands: [['nbdkit', ...flags, ...served]],
      configure: async () => void (await until('nbdkit to listen', isUp)),
      create: (name: string, bytes: number) =>
        runOrThrow('truncate', ['-s', `${bytes}`, join(folder, name)]).then(() => name),
    }
  })

export const peers = {
  nbdkit: nbdkit('nbdkit', false),
  'nbdkit-synced': nbdkit('nbdkit that syncs each write', true),
}

export async function serve(server: VolumeServer): Promise<void> {
  await requireFile('/usr/bin/fio', 'fio')
  await requireFile('/usr/bin/nbdcopy', 'libnbd-bin')
  await server.launch()
}

let volumes = 0

/** Creates a volume of whole MiB, and returns its name and its URL. */
export async function newVolume(server: VolumeServer, megabytes: number) {
  const [name, bytes] = [`v${++volumes}`, Math.ceil((megabytes * 1e6) / 2 ** 20) * 2 ** 20]
  return { name, bytes, url: `nbd://127.0.0.1:${server.ports[0]}/${await server.create(name, bytes)}` }
}

export const copyIn = (file: string, url: string) => runOrThrow('nbdcopy', ['--flush', file, url], PATIENCE)
