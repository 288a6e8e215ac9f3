/**
 * Runs NFS-Ganesha on a temporary folder, as the peer of our file server. It needs Debian and root.
 *
 * Invariant: nothing keeps running after `stop`. Ganesha needs `rpcbind`, which is started if the machine has
 * none.
 */
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { freePort, type Launched, lastLines, launch, until } from '../../test/support/harness/process.ts'
import { unpack } from './debian.ts'

export interface Ganesha {
  /** The exported folder, which is also the path that a client mounts. Root keeps its rights there. */
  readonly path: string
  readonly nfsPort: number
  readonly mountPort: number
  readonly pid: number
  /** Ends the processes, and removes the folder. */
  stop(): Promise<void>
}

const RPCBIND_PORT = 111

export async function startGanesha(): Promise<Ganesha> {
  const { root, env } = await unpack('ganesha', ['nfs-ganesha', 'nfs-ganesha-vfs', 'rpcbind'])
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-ganesha-'))
  const at = (name: string) => join(folder, name)
  const served = { path: at('export'), nfsPort: await freePort(), mountPort: await freePort() }
  const plugin = (await readdir(root, { recursive: true })).find(path => path.endsWith('/libfsalvfs.so'))!
  await mkdir(served.path)
  await writeFile(at('ganesha.conf'), configuration(served, join(root, dirname(plugin)), at('recovery')))
  const started: Launched[] = []
  const stop = async () => {
    for (const one of started) one.kill('SIGKILL')
    await Promise.all(started.map(({ ended }) => ended))
    await rm(folder, { recursive: true, force: true })
  }
  try {
    if (!(await isListening(RPCBIND_PORT))) {
      await mkdir('/run/rpcbind', { recursive: true })
      // rpcbind insists on a user that only its installation would create.
      await writeFile(at('passwd'), '_rpc:x:0:0::/:/bin/false\n')
      const script = `mount --bind '${at('passwd')}' /etc/passwd && exec rpcbind -f`
      started.push(launch('unshare', ['--mount', 'sh', '-c', script], at('log'), { env }))
      await until('rpcbind to listen', () => isListening(RPCBIND_PORT))
    }
    const args = ['-F', '-f', at('ganesha.conf'), '-L', at('log'), '-p', at('pid')]
    const server = launch('ganesha.nfsd', args, at('log'), { env })
    started.push(server)
    await until('Ganesha to start', () => {
      if (!server.isRunning) throw new Error('Ganesha ended instead of starting')
      return lastLines(at('log'), 100).includes('NFS SERVER INITIALIZED')
    })
    return { ...served, pid: server.pid, stop }
  } catch (error) {
    const log = lastLines(at('log'))
    await stop()
    throw new Error(`${error}\n${log}`)
  }
}

function configuration(served: Omit<Ganesha, 'pid' | 'stop'>, plugins: string, recovery: string): string {
  return `NFS_CORE_PARAM {
  Protocols = 3; Bind_Addr = 127.0.0.1; NFS_Port = ${served.nfsPort}; MNT_Port = ${served.mountPort};
  Enable_NLM = false; Enable_RQUOTA = false; Enable_UDP = false; Plugins_Dir = "${plugins}";
}
NFSv4 { Graceless = true; UseGetpwnam = true; RecoveryRoot = "${recovery}"; }
NFS_KRB5 { Active_krb5 = false; }
EXPORT {
  Export_Id = 1; Path = "${served.path}"; Protocols = 3; Transports = TCP; SecType = sys;
  Access_Type = RW; Squash = No_Root_Squash; FSAL { Name = VFS; }
}
`
}

function isListening(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(port, '127.0.0.1', () => socket.end(() => resolve(true)))
    socket.on('error', () => resolve(false))
  })
}
