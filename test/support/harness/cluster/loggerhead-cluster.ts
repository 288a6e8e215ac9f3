/**
 * Starts a cluster of Loggerhead with the settings of Apache Kafka's KRaft mode. The nodes reach each other
 * through proxies, so each node has its own `controller.quorum.voters`: its own port, and the ports of the
 * proxies that lead to the others.
 */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from '../process.ts'
import { SmallDisk } from '../small-disk.ts'
import { type Cluster, ClusterNode, host, killAll } from './cluster.ts'
import { sharedSettings } from './kafka-cluster.ts'
import { PeerNetwork } from './peer-network.ts'

const checkoutCommand = fileURLToPath(new URL('../../../../bin/loggerhead.js', import.meta.url))
export const clusterId = 'loggerheadChaosTestsAA'
const diskMegabytes = 512
/** Growth of the store's log until it is shortened. It is small, so that this happens during faults. */
const storeLogBytes = '262144'

export interface LoggerheadOptions {
  readonly folder: string
  readonly count: number
  /** Whether each node has a small disk of its own, which can be filled, and whose power can be cut. */
  readonly hasDisk: boolean
  /** Whether the nodes reach each other through proxies, so that their connections can be cut. */
  readonly hasProxies?: boolean
  /** Whether the nodes also serve S3, NBD and NFS. */
  readonly hasBlobs?: boolean
  /** Settings in addition to those that every cluster needs. */
  readonly settings?: Readonly<Record<string, string>>
  /** Environment variables of the nodes. */
  readonly env?: Readonly<Record<string, string>> | undefined
  /** The path of the `loggerhead` command. By default, the nodes run the build of this checkout. */
  readonly command?: string | undefined
}

export async function createLoggerhead(options: LoggerheadOptions): Promise<Cluster> {
  const { count, hasProxies = true } = options
  const controllers = new Map<number, number>()
  for (let id = 1; id <= count; id++) controllers.set(id, await freePort())
  const network = hasProxies ? await PeerNetwork.create(host, controllers) : undefined
  const nodes: ClusterNode[] = []
  for (const id of controllers.keys()) {
    const portOf = (peer: number) =>
      peer === id || !network ? controllers.get(peer)! : network.portFor(id, peer)
    nodes.push(
      await createNode(id, new Map([...controllers.keys()].map(peer => [peer, portOf(peer)])), options),
    )
  }
  return {
    kind: 'loggerhead',
    nodes,
    network,
    stop: async (some = nodes) => (await Promise.all(some.map(node => node.stop()))).flat(),
    end: async () => {
      await killAll(nodes)
      network?.close()
      for (const { disk } of nodes) await disk?.remove()
    },
  }
}

/** `voters` has the port at which this node reaches each node. */
async function createNode(id: number, voters: ReadonlyMap<number, number>, options: LoggerheadOptions) {
  const { folder, count, hasDisk, hasBlobs, env, command = checkoutCommand } = options
  const [port, storePort, httpPort] = [await freePort(), await freePort(), await freePort()]
  const [registryPort, busPort] = [await freePort(), await freePort()]
  const own = join(folder, `node-${id}`)
  await mkdir(own)
  const disk = hasDisk ? await SmallDisk.create('ext4', diskMegabytes) : undefined
  const logFolder = join(disk?.mountPoint ?? own, 'data')
  const blobPorts = hasBlobs
    ? { objects: await freePort(), volumes: await freePort(), files: await freePort() }
    : undefined
  const settings = {
    ...sharedSettings(count),
    'loggerhead.kv.log.bytes': storeLogBytes,
    ...options.settings,
    'node.id': `${id}`,
    'process.roles': 'broker,controller',
    listeners: `PLAINTEXT://${host}:${port},CONTROLLER://${host}:${voters.get(id)}`,
    // Nobody listens there. With its true address, the others would find a way around a proxy that is cut.
    'advertised.listeners': `CONTROLLER://${host}:1`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': [...voters].map(([peer, port]) => `${peer}@${host}:${port}`).join(','),
    // Without this setting, the nodes would derive the cluster id from the voters. Each node would get
    // another one, because the ports of the proxies differ.
    'loggerhead.cluster.id': clusterId,
    'loggerhead.cluster.secret': 'a secret for tests',
    'loggerhead.node.host': `node-${id}`,
    'loggerhead.http.port': `${httpPort}`,
    'loggerhead.kv.listeners': `http://${host}:${storePort}`,
    'loggerhead.schemas.listeners': `http://${host}:${registryPort}`,
    'loggerhead.events.listeners': `http://${host}:${busPort}`,
    'loggerhead.events.push.allowed.networks': '127.0.0.1,::1',
    ...(blobPorts && {
      'loggerhead.s3.listeners': `http://${host}:${blobPorts.objects}`,
      'loggerhead.volumes.listeners': `nbd://${host}:${blobPorts.volumes}`,
      'loggerhead.files.listeners': `nfs://${host}:${blobPorts.files}`,
    }),
    'log.dirs': logFolder,
  }
  const flags = Object.entries(settings).flatMap(([name, value]) => ['--set', `${name}=${value}`])
  const args = [command, 'start', ...flags]
  const logFile = join(own, 'loggerhead.log')
  const ports = { port, storePort, registryPort, busPort, httpPort, blobPorts }
  return new ClusterNode({ id, ...ports, command: process.execPath, args, env, logFolder, logFile, disk })
}
