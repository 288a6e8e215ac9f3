/**
 * Stands in for a container engine. It needs Linux and root.
 *
 * Each pod has a network namespace, which hangs on a bridge in one more namespace. So all pods use the same
 * ports, and the machine's own network sees nothing of them. A container runs in a read-only folder that is
 * laid out like the image, with the image's scripts, the current build, and this machine's /usr.
 *
 * Invariant: the containers have no other mounts of this machine. A copy of a mount would keep its device
 * busy, and so disturb the tests that cut the power of loop devices.
 */
import {
  cpSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join, relative } from 'node:path'
import { currentBuild } from '../../scripts/current-build.ts'
import {
  type Launched,
  lastLines,
  launch,
  run,
  runOrThrow,
  until,
} from '../../test/support/harness/process.ts'
import { root as repository } from '../../test/support/harness/source-files.ts'

export interface PodNetwork {
  readonly address: string
  /** A process that does nothing but keep the namespace. */
  readonly holder: Launched
}

export interface ContainerOptions {
  readonly network: PodNetwork
  /** The user and the group, such as `10001:10001`. */
  readonly user: string
  /** Folders below `Machine.volumes`, by their paths in the container. */
  readonly mounts: Readonly<Record<string, string>>
  readonly env: Readonly<Record<string, string>>
}

export const ENTRYPOINT = '/opt/loggerhead/docker/entrypoint'
/** Where a container finds all volumes, until it has mounted its own. */
const VOLUMES = '/volumes'

/** Files and folders of the repository, by their paths in the image. */
const copies = {
  '/opt/loggerhead/bin': 'bin',
  '/opt/loggerhead/package.json': 'package.json',
  [ENTRYPOINT]: 'docker/entrypoint',
  '/opt/loggerhead/docker/settings': 'docker/settings',
  '/etc/kafka/docker/run': 'docker/run',
  '/etc/loggerhead/server.properties': 'docker/server.properties',
}

export class Machine {
  /** The folder that has all volumes. */
  readonly volumes: string
  readonly #root: string
  readonly #log: string
  readonly #holders: Launched[] = []
  /** Its holder also keeps the mounts that all containers have. */
  #bridge!: PodNetwork

  constructor(folder: string) {
    this.volumes = join(folder, 'volumes')
    this.#root = join(folder, 'image')
    this.#log = join(folder, 'machine.log')
  }

  async start(): Promise<void> {
    const at = (path: string) => join(this.#root, path)
    for (const [path, source] of Object.entries(copies))
      cpSync(join(repository, source), at(path), { recursive: true })
    const folders = {
      '/usr': '/usr',
      '/dev': '/dev',
      '/proc': '/proc',
      '/opt/loggerhead/dist': currentBuild(),
      '/opt/loggerhead/node_modules': realpathSync(join(repository, 'node_modules')),
      [VOLUMES]: this.volumes,
    }
    const paths = [...Object.keys(folders), '/opt/bin', '/mnt/shared/config', '/host'].map(at)
    for (const path of [...paths, this.volumes]) mkdirSync(path, { recursive: true })
    writeFileSync(at('/opt/bin/node'), '')
    writeFileSync(at('/etc/nsswitch.conf'), 'hosts: files\n')
    symlinkSync('/opt/loggerhead/bin/loggerhead.js', at('/opt/bin/loggerhead'))
    for (const name of ['bin', 'lib', 'lib64']) symlinkSync(`usr/${name}`, at(name))
    const mounts = Object.entries({ '/': this.#root, ...folders, '/opt/bin/node': process.execPath })
    const script = `${mounts.map(([path, source]) => `mount --bind '${source}' '${at(path)}'`).join('\n')}
      cd '${this.#root}'; pivot_root . host; umount --lazy /host; mount -o remount,bind,ro /
      exec sleep infinity`
    const holding = ['--mount', 'sh', '-ec', script]
    this.#bridge = await this.#newNamespace(holding, () => 'ip link add eth0 type bridge')
  }

  stop(): void {
    for (const holder of this.#holders) holder.kill('SIGKILL')
  }

  /** Returns a network with an address that no pod has had before. */
  newNetwork(): Promise<PodNetwork> {
    const bridge = this.#bridge.holder.pid
    return this.#newNamespace(
      ['sleep', 'infinity'],
      pid => `ip link add eth0 type veth peer name pod${pid} netns ${bridge}
        nsenter -t ${bridge} -n ip link set pod${pid} master eth0 up`,
    )
  }

  /** Replaces the names that all containers know. */
  setHosts(lines: readonly string[]): void {
    const path = join(this.#root, 'etc/hosts')
    writeFileSync(`${path}.new`, ['127.0.0.1 localhost', ...lines, ''].join('\n'))
    renameSync(`${path}.new`, path)
  }

  /** Returns the program and the arguments that run a command in a new container. */
  commandIn(
    { network, user, mounts, env }: ContainerOptions,
    command: readonly string[],
  ): [string, string[]] {
    const binds = Object.entries(mounts).map(([path, source]) => {
      mkdirSync(join(this.#root, path), { recursive: true })
      return `mount --bind '${VOLUMES}/${relative(this.volumes, source)}' '${path}'`
    })
    const script = [...binds, `umount ${VOLUMES}`, `exec chroot --userspec=${user} / env -i "$@"`].join('\n')
    const variables = Object.entries({ PATH: '/opt/bin:/usr/bin', ...env }).map(pair => pair.join('='))
    const image = `--mount=/proc/${this.#bridge.holder.pid}/ns/mnt`
    const shell = ['unshare', '--mount', 'sh', '-ec', script, 'sh']
    return ['nsenter', [...enter(network), image, ...shell, ...variables, ...command]]
  }

  /** Returns whether a URL of a pod answers with success in time. A kubelet trusts any certificate. */
  async answers(url: string, seconds: number): Promise<boolean> {
    const curl = ['curl', '--fail', '--insecure', '--noproxy', '*', '--max-time', String(seconds), url]
    return (await run('nsenter', [...enter(this.#bridge), ...curl])).code === 0
  }

  /** `holding` are the further arguments of `unshare`, which must end in `sleep`. */
  async #newNamespace(holding: readonly string[], addDevice: (pid: number) => string): Promise<PodNetwork> {
    const holder = launch('unshare', ['--net', ...holding], this.#log)
    const network = { holder, address: `127.32.0.${this.#holders.push(holder)}` }
    await until('a namespace', () => {
      if (!holder.isRunning) throw new Error(`unshare has failed: ${lastLines(this.#log)}`)
      return readFileSync(`/proc/${holder.pid}/comm`, 'utf8') === 'sleep\n'
    })
    // Linux would otherwise keep all addresses that begin with 127 inside the namespace.
    const script = `${addDevice(holder.pid)}
      echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet
      ip link set lo up; ip address del 127.0.0.1/8 dev lo; ip address add 127.0.0.1/32 dev lo
      ip address add ${network.address}/24 dev eth0 scope global; ip link set eth0 up`
    await runOrThrow('nsenter', [...enter(network), 'sh', '-ec', script])
    return network
  }
}

const enter = ({ holder }: PodNetwork) => ['--target', String(holder.pid), '--net']
