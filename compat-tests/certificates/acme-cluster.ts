/**
 * Runs brokers that get their certificate from Pebble. Broker N advertises `kafka-N.example.test` on a
 * listener with TLS, and has a listener without TLS for the questions of tests.
 *
 * Pebble validates all names on one port, but brokers on one machine need a port each. So each name has an
 * address of its own, where a forwarder passes the bytes on, as a router would.
 */
import type { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { onTestFinished } from 'vitest'
import { DescribeQuorum } from '../../src/protocol/messages/describe-quorum.ts'
import { type BrokerProcess, createBroker } from '../../test/support/harness/broker.ts'
import { ask } from '../../test/support/harness/kraft-cluster.ts'
import { freePort, lastLines, until } from '../../test/support/harness/process.ts'
import { Pebble, type PebbleOptions } from './pebble.ts'

type Settings = Record<string, string>
/** The ports of one broker. The forwarder leads to `challenge`. */
type Ports = Record<'kafka' | 'challenge' | 'service' | 'http' | 'controller', number>

export interface AcmeClusterOptions extends PebbleOptions {
  /** Number of brokers that found the cluster. The default is 3. */
  readonly size?: 1 | 3
  readonly settings?: Settings | ((ports: Ports) => Settings)
  /** The port that gets the validations in place of `challenge`. */
  readonly validatedPort?: 'kafka' | 'service'
}

export const PASSPHRASE = 'the passphrase of the tests'
export const nameOf = (nodeId: number) => `kafka-${nodeId}.example.test`
export const NAMES = [1, 2, 3].map(nameOf)
/** With these settings, the first order has all names, even if a broker is slow to start. */
export const FIXED_NAMES = { 'loggerhead.acme.names': NAMES.join(',') }

export const namesIn = ({ subjectAltName }: X509Certificate) =>
  subjectAltName!.replaceAll('DNS:', '').split(', ').toSorted()

const WAIT_MS = 90_000

export class AcmeCluster {
  readonly pebble: Pebble
  /** Returns the broker that gets the validations of the name of a broker. */
  route: (nodeId: number) => number | Promise<number> = nodeId => nodeId
  /** The brokers to which the forwarders have passed a validation. */
  readonly validated = new Set<number>()
  readonly #options: AcmeClusterOptions
  readonly #ports = new Map<number, Ports>()
  readonly #nodes = new Map<number, BrokerProcess>()
  readonly #forwarders: Server[] = []

  private constructor(pebble: Pebble, options: AcmeClusterOptions) {
    this.pebble = pebble
    this.#options = options
  }

  /** Starts Pebble, but no broker yet. */
  static async create(options: AcmeClusterOptions = {}): Promise<AcmeCluster> {
    const cluster = new AcmeCluster(await Pebble.start(options), options)
    const nodeIds = [1, 2, 3].slice(0, options.size)
    for (const nodeId of nodeIds) await cluster.#addAddress(nodeId)
    for (const nodeId of nodeIds) await cluster.configure(nodeId)
    return cluster
  }

  /** Like `create`, for a cluster that ends with the running test. */
  static async forTest(options?: AcmeClusterOptions): Promise<AcmeCluster> {
    const cluster = await AcmeCluster.create(options)
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') cluster.printLogs()
      return cluster.remove()
    })
    return cluster
  }

  get nodeIds(): number[] {
    return [...this.#nodes.keys()]
  }

  get runningIds(): number[] {
    return this.nodeIds.filter(nodeId => this.node(nodeId).isRunning)
  }

  node(nodeId: number): BrokerProcess {
    return this.#nodes.get(nodeId)!
  }

  portsOf(nodeId: number): Ports {
    return this.#ports.get(nodeId)!
  }

  /** Starts all brokers that do not run. Pebble waits, because two could order before the third runs. */
  async start(): Promise<void> {
    const starts = [...this.#nodes.values()].map(node => node.isRunning || node.start())
    this.pebble.pause = Promise.allSettled(starts)
    await Promise.all(starts)
  }

  async kill(): Promise<void> {
    await Promise.all([...this.#nodes.values()].map(node => node.kill()))
  }

  /** Sets additional settings for the next starts of a broker. A new id adds a broker that will join. */
  async configure(nodeId: number, more: Settings = {}): Promise<BrokerProcess> {
    const { size = 3, settings } = this.#options
    if (!this.#ports.has(nodeId)) await this.#addAddress(nodeId)
    const ports = this.portsOf(nodeId)
    const controllerPorts = [...this.#ports.values()].map(({ controller }) => controller)
    const voters = controllerPorts.slice(0, size).map((port, at) => `${at + 1}@127.0.0.1:${port}`)
    const ofMember = {
      'loggerhead.cluster.secret': 'the secret of the tests',
      'controller.quorum.voters': nodeId > size ? '' : voters.join(','),
      ...(nodeId > size && { 'controller.quorum.bootstrap.servers': `127.0.0.1:${controllerPorts[0]}` }),
    }
    const node = await createBroker('loggerhead', {
      folder: this.pebble.path(`broker-${nodeId}`),
      listeners: [`SSL://127.0.0.1:${ports.kafka}`],
      ...(size > 1 && { member: { nodeId, controllerPorts } }),
      settings: {
        ...this.pebble.settings,
        ...(size > 1 && ofMember),
        'advertised.listeners': `SSL://${nameOf(nodeId)}:${ports.kafka}`,
        'loggerhead.http.port': String(ports.http),
        'loggerhead.certificates.passphrase': PASSPHRASE,
        'loggerhead.acme.http.port': String(ports.challenge),
        'loggerhead.acme.tls.port': String(ports[this.#options.validatedPort ?? 'challenge']),
        'loggerhead.acme.retry.ms': '1000',
        ...(typeof settings === 'function' ? settings(ports) : settings),
        ...more,
      },
    })
    this.#nodes.set(nodeId, node)
    return node
  }

  /** Returns the id of the controller, when there is one that runs. */
  controller(): Promise<number> {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    const find = async () => {
      for (const nodeId of this.runningIds) {
        const answer = await ask(this.node(nodeId), DescribeQuorum, 0, { topics }).catch(() => undefined)
        if (answer?.topics[0]?.partitions[0]?.leaderId === nodeId) return nodeId
      }
      return undefined
    }
    return until('a controller', find, WAIT_MS)
  }

  /** Lets all names lead to one broker that is not the controller of this moment. */
  avoidController(): void {
    let other: Promise<number> | undefined
    this.route = () => (other ??= this.controller().then(nodeId => (nodeId % 3) + 1))
  }

  /** Shakes hands with a broker, verifies the chain and the name, and returns the certificate. */
  async handshake(nodeId: number, servername = nameOf(nodeId), port = this.portsOf(nodeId).kafka) {
    const signal = AbortSignal.timeout(10_000)
    const socket = connectTls({ host: '127.0.0.1', port, servername, ca: this.pebble.root })
    try {
      await once(socket, 'secureConnect', { signal })
      const certificate = socket.getPeerX509Certificate()!
      // The broker's part of the handshake is not complete yet.
      await once(socket.resume().end(), 'close', { signal })
      return certificate
    } finally {
      socket.destroy()
    }
  }

  /** Waits until all running brokers show one certificate that has all these names, and is not `old`. */
  whenServed(names: readonly string[], old?: X509Certificate): Promise<X509Certificate> {
    const find = async () => {
      const name = names[0]!.replace('*', 'any')
      const shown = await Promise.all(this.runningIds.map(id => this.handshake(id, name).catch(() => null)))
      const [first] = shown
      const isNew = first && first.serialNumber !== old?.serialNumber
      const isShared = isNew && shown.every(one => one?.serialNumber === first.serialNumber)
      return isShared && names.every(one => namesIn(first).includes(one)) && first
    }
    return until(`a new certificate for ${names}`, find, WAIT_MS, 200)
  }

  /** Returns the status and the text of `/health/ready`. */
  async readiness(nodeId: number): Promise<{ status: number; text: string }> {
    const response = await fetch(`http://127.0.0.1:${this.portsOf(nodeId).http}/health/ready`)
    return { status: response.status, text: await response.text() }
  }

  /** The logs of all starts of all brokers. */
  get log(): string {
    const files = [...this.#nodes.values()].map(({ logFile }) => logFile).filter(existsSync)
    return files.map(file => readFileSync(file, 'utf8')).join('')
  }

  /** Waits until a broker has logged a line that matches. */
  async whenLogged(pattern: RegExp): Promise<void> {
    await until(`${pattern} in a log`, () => pattern.test(this.log), WAIT_MS, 200)
  }

  printLogs(): void {
    for (const [nodeId, { logFile }] of this.#nodes) console.log(`broker ${nodeId}:\n${lastLines(logFile)}`)
  }

  async remove(): Promise<void> {
    for (const forwarder of this.#forwarders) forwarder.close()
    await this.kill()
    await this.pebble.remove()
  }

  async #addAddress(nodeId: number): Promise<void> {
    const names = ['kafka', 'challenge', 'service', 'http', 'controller']
    const ports = await Promise.all(names.map(async name => [name, await freePort()]))
    this.#ports.set(nodeId, Object.fromEntries(ports))
    const forwarder = createServer(async client => {
      client.on('error', () => {})
      const target = await this.route(nodeId)
      this.validated.add(target)
      const port = this.portsOf(target)[this.#options.validatedPort ?? 'challenge']
      const broker = connect(port, '127.0.0.1').on('error', () => client.destroy())
      client.on('close', () => broker.destroy())
      client.pipe(broker).pipe(client)
    })
    this.#forwarders.push(forwarder)
    await once(forwarder.listen(this.pebble.validationPort, addressOf(nodeId)), 'listening')
    await this.pebble.point(nameOf(nodeId), addressOf(nodeId))
  }
}

/** Returns the address at which Pebble reaches a broker. */
export const addressOf = (nodeId: number) => `127.0.0.${10 + nodeId}`
