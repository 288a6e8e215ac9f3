/** Runs three brokers that serve volumes and file systems, and ends their leaders. */
import { connect, createServer } from 'node:net'
import {
  type Cluster,
  partitionsOf,
  startCluster,
  whenInSync,
} from '../../test/support/harness/kraft-cluster.ts'
import { freePort, sleep, until } from '../../test/support/harness/process.ts'
import { cliFor } from '../cli/command.ts'

type Ports = Readonly<Record<'nbd' | 'nfs' | 'http', number>>

const NODE_IDS = [1, 2, 3]

export class Exporters {
  readonly cluster: Cluster
  readonly #ports: readonly Ports[]

  private constructor(cluster: Cluster, ports: readonly Ports[]) {
    this.cluster = cluster
    this.#ports = ports
  }

  static async start(): Promise<Exporters> {
    const ports: Ports[] = []
    for (const _ of NODE_IDS)
      ports.push({ nbd: await freePort(), nfs: await freePort(), http: await freePort() })
    const cluster = await startCluster('loggerhead', nodeId => ({
      'loggerhead.volumes.listeners': `nbd://localhost:${ports[nodeId - 1]!.nbd}`,
      'loggerhead.files.listeners': `nfs://localhost:${ports[nodeId - 1]!.nfs}`,
      'loggerhead.http.port': String(ports[nodeId - 1]!.http),
    }))
    return new Exporters(cluster, ports)
  }

  portsOf(nodeId: number): Ports {
    return this.#ports[nodeId - 1]!
  }

  /** Runs `loggerhead` with the words of `line` against one broker, and returns its output. */
  async command(line: string, nodeId = 1): Promise<string> {
    const args = [
      ...line.split(' '),
      `--http-url=http://127.0.0.1:${this.portsOf(nodeId).http}`,
      '--timeout=50',
    ]
    const { code, lines, errors } = await cliFor(this.cluster.bootstrap)(args)
    if (code !== 0) throw new Error(`loggerhead ${line}: exit ${code}\n${errors.join('\n')}`)
    return args.includes('--json') ? JSON.stringify(lines[0]) : lines.join('\n')
  }

  async leaderOf(topic: string): Promise<number> {
    await whenInSync(this.cluster, topic)
    return (await partitionsOf(this.cluster.node(1), topic))[0]!.leaderId
  }

  /**
   * Kills the leader of a topic, and starts it again when another broker leads. The broker `spared` is never
   * killed: if it leads, it is paused until it has lost that role.
   */
  async killLeader(topic: string, spared?: number): Promise<void> {
    let leader = await this.leaderOf(topic)
    for (; leader === spared; leader = await this.leaderOf(topic)) {
      const { pid } = this.cluster.node(leader)
      process.kill(pid, 'SIGSTOP')
      await this.#whenReplaced(topic, leader).finally(() => process.kill(pid, 'SIGCONT'))
    }
    await this.cluster.node(leader).kill()
    await this.#whenReplaced(topic, leader)
    await this.cluster.node(leader).start()
  }

  /** Kills all brokers but one, and starts them again after `ms`. */
  async loseMajority(spared: number, ms: number): Promise<void> {
    const others = NODE_IDS.filter(id => id !== spared).map(id => this.cluster.node(id))
    await Promise.all(others.map(node => node.kill()))
    await sleep(ms)
    await Promise.all(others.map(node => node.start()))
  }

  /** Starts a TCP proxy that leads each new connection to the leader of a topic, or else to any broker. */
  async startProxy(protocol: 'nbd' | 'nfs', topic: string): Promise<{ port: number; close(): void }> {
    const server = createServer({ noDelay: true }, async client => {
      client.on('error', () => {})
      const running = NODE_IDS.filter(id => this.cluster.node(id).isRunning)
      const [partition] = await partitionsOf(this.cluster.node(running[0]!), topic).catch(() => [])
      const nodeId = running.find(id => id === partition?.leaderId) ?? running[0]!
      const broker = connect({ port: this.portsOf(nodeId)[protocol], host: 'localhost', noDelay: true })
      broker.on('error', () => {}).on('close', () => client.destroy())
      client.on('close', () => broker.destroy())
      client.pipe(broker).pipe(client)
    })
    const port = await freePort()
    await new Promise<void>(resolve => server.listen(port, '127.0.0.1', resolve))
    return { port, close: () => void server.close() }
  }

  async #whenReplaced(topic: string, leader: number): Promise<void> {
    const isReplaced = async () => {
      const [partition] = await partitionsOf(this.cluster.node(another(leader)), topic).catch(() => [])
      return partition && partition.leaderId > 0 && partition.leaderId !== leader
    }
    await until(`another leader of ${topic}`, isReplaced, 120_000, 200)
  }
}

export const another = (nodeId: number) => (nodeId % NODE_IDS.length) + 1
