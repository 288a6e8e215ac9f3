/**
 * Three simulated brokers whose certificates renew themselves, an ACME server, and a client that checks the
 * certificate of each broker after every step.
 *
 * A step sets all wall clocks ahead, and then lets the brokers run for a moment. So a year takes seconds. The
 * steps are short after an order, because the authority's limits count minutes.
 */
import { X509Certificate } from 'node:crypto'
import type { MemoryConnection } from '../../src/base/memory/memory-connection.ts'
import type { Random } from '../../src/base/random.ts'
import '../../src/certificates/certificate-renewer.ts'
import type { BrokerSettings } from '../../src/embedded/settings.ts'
import '../../src/server/challenge-port.ts'
import { useInstantCrypto } from '../support/fakes/instant-crypto.ts'
import { loggedLines } from '../support/fakes/logged-lines.ts'
import { ACME_HOST, DAY_MS, DIRECTORY, MemoryAcmeServer } from '../support/fakes/memory-acme-server.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { SimulatedHost } from '../support/harness/simulation/simulation.ts'

export const nameOf = (nodeId: number) => `broker-${nodeId}.example.test`

/** Long enough for one tick of each broker. */
const MOMENT_MS = 1_100
const STEP_MS_MIN = 20_000
const TLS = {
  context: () => ({ versions: { oldest: 'TLSv1.3', newest: 'TLSv1.3' } }) as const,
  checksName: true,
}
const ACME = {
  'loggerhead.acme.directory.url': DIRECTORY,
  'loggerhead.acme.terms.accepted': true,
  'loggerhead.certificates.passphrase': 'first',
}

export interface StageOptions {
  readonly source: 'acme' | 'cluster'
  readonly seed: number
  /** Whether only the links have TLS. */
  readonly onlyLinks?: boolean
  /** Called before the brokers start. */
  readonly prepare?: (stage: CertificatesEnvironment) => void
}

export class CertificatesEnvironment {
  readonly cluster: SimulatedCluster
  readonly random: Random
  readonly lines: string[]
  readonly running = new Set<number>()
  /** The settings of the brokers that start from now on. */
  settings: BrokerSettings
  acme!: MemoryAcmeServer
  /** The authorities that the client trusts. */
  trusted: X509Certificate[] = []
  /** The brokers whose certificate the client does not check. */
  readonly excused = new Set<number>()
  stepMsMax = DAY_MS
  readonly #options: StageOptions
  readonly #acmeHost: SimulatedHost
  /** The errors of the brokers' clocks. */
  readonly #skews = new Map<number, number>()
  #leapMs = 0
  #stepMs = STEP_MS_MIN
  #orders = 0
  #fault: Promise<void> | undefined

  private constructor(options: StageOptions) {
    const { source, seed, onlyLinks } = options
    const { lines, logger } = loggedLines()
    this.#options = options
    this.cluster = Object.assign(new SimulatedCluster(seed), { services: [], logger })
    this.lines = lines
    this.random = this.cluster.simulation.random.fork('stage')
    this.#acmeHost = new SimulatedHost(this.cluster.simulation, ACME_HOST)
    const ofAll = { 'loggerhead.certificates.source': source, ...(source === 'acme' && ACME) }
    this.settings = onlyLinks
      ? { 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL' }
      : ofAll
    for (const nodeId of this.cluster.nodes) this.pointName(nodeId)
  }

  /** Starts the brokers, waits for their first certificates, and plays a story. */
  static async play(options: StageOptions, story: (stage: CertificatesEnvironment) => Promise<void>) {
    useInstantCrypto()
    const stage = new CertificatesEnvironment(options)
    const played = async () => {
      stage.acme = await MemoryAcmeServer.listen(stage.#acmeHost.boot())
      options.prepare?.(stage)
      await stage.startAll()
      await stage.cluster.pause(options.source === 'acme' ? 12_000 : MOMENT_MS)
      await stage.#settle()
      stage.trusted = options.source === 'acme' ? [stage.acme.root.certificate] : stage.authorities()
      await story(stage)
    }
    await stage.cluster.simulation.schedule.finish(played(), DAY_MS).catch(error => {
      const shown = stage.lines.filter(line =>
        /^\w+ (certificate-|renewal|authority|keys|certificates-s)/.test(line),
      )
      error.message += `\n${shown.slice(-12).join('\n')}`
      throw error
    })
  }

  /** The true time. */
  get now(): number {
    return this.#acmeHost.clock.wall()
  }

  get controller(): number | undefined {
    return [...this.running].find(nodeId => this.contextOf(nodeId).cluster.isController)
  }

  /** Waits for the end of a fault and of an order, which would otherwise last for days. */
  async #settle(): Promise<void> {
    const isOrdering = (nodeId: number) => {
      const order = this.renewerOf(nodeId).acme?.record.order
      return order?.isRunning && order.url
    }
    await this.cluster.until(() => !this.#fault && ![...this.running].some(isOrdering), 600_000)
  }

  contextOf(nodeId: number) {
    return this.cluster.brokers.get(nodeId)!.context
  }

  renewerOf(nodeId = this.controller!) {
    return this.contextOf(nodeId).certificates.renewer!
  }

  /** Returns the authorities of the cluster. The first one signs. */
  authorities(): X509Certificate[] {
    return this.renewerOf()
      .authorities()
      .map(({ chain }) => new X509Certificate(chain))
  }

  /** Lets the name of a broker lead to it, or to another host. */
  pointName(nodeId: number, host = `broker-${nodeId}`): void {
    this.cluster.simulation.network.aliases.set(nameOf(nodeId), [host])
  }

  setClockError(nodeId: number, ms: number): void {
    this.cluster.hosts.get(nodeId)!.clock.leap(ms - (this.#skews.get(nodeId) ?? 0))
    this.#skews.set(nodeId, ms)
  }

  async start(nodeId: number): Promise<void> {
    const protocol = this.#options.onlyLinks ? 'PLAINTEXT' : 'SSL'
    const started = this.cluster.start(nodeId, {
      listeners: `${protocol}://broker-${nodeId}:9092,CONTROLLER://broker-${nodeId}:9093`,
      'advertised.listeners': `${protocol}://${nameOf(nodeId)}:9092`,
      ...this.settings,
    })
    this.cluster.hosts.get(nodeId)!.clock.leap(this.#leapMs + (this.#skews.get(nodeId) ?? 0))
    await started
    this.running.add(nodeId)
  }

  async startAll(): Promise<void> {
    await Promise.all(this.cluster.nodes.map(nodeId => this.start(nodeId)))
  }

  /** Cuts the power of a broker, and waits until the others have a controller. */
  async stop(nodeId: number): Promise<void> {
    this.running.delete(nodeId)
    this.cluster.hosts.get(nodeId)!.cutPower()
    await this.cluster.until(() => this.running.size < 2 || this.controller !== undefined)
  }

  /** Cuts the power of the controller after `delayMs`, and restarts it. */
  crashController(delayMs: number, downMs: number): void {
    this.#hitController(delayMs, async nodeId => {
      await Promise.all([this.stop(nodeId), this.cluster.pause(downMs)])
      await this.start(nodeId)
    })
  }

  /** Cuts the controller off from the other brokers for a while. It still reaches the authority. */
  isolateController(ms: number): void {
    this.#hitController(0, async nodeId => {
      const { network } = this.cluster.simulation
      for (const other of this.running)
        if (other !== nodeId) network.cut(`broker-${nodeId}`, `broker-${other}`)
      await this.cluster.pause(ms)
      network.heal()
    })
  }

  /** Begins a fault, unless one is under way. Then there is always a majority. */
  #hitController(delayMs: number, fault: (nodeId: number) => Promise<void>): void {
    const hit = async () => {
      if (delayMs > 0) await this.cluster.pause(delayMs)
      if (this.controller !== undefined) await fault(this.controller)
    }
    this.#fault ??= hit().then(() => {
      this.#fault = undefined
    })
  }

  /** Sets all wall clocks ahead. */
  leap(ms: number): void {
    this.#leapMs += ms
    for (const { clock } of [this.#acmeHost, ...this.cluster.hosts.values()]) clock.leap(ms)
  }

  /** Lets time pass. Throws as soon as the client refuses a broker that is not excused. */
  async pass(ms: number): Promise<void> {
    await this.#settle()
    for (const end = this.now + ms; this.now < end;) {
      const isBusy = this.acme.orders.length > this.#orders
      this.#orders = this.acme.orders.length
      this.#stepMs = Math.min(isBusy ? STEP_MS_MIN : 8 * this.#stepMs, this.stepMsMax)
      this.leap(Math.min(end - this.now, Math.floor(this.#stepMs * (1 - this.random.below(100) / 400))))
      await this.cluster.pause(MOMENT_MS)
      await this.#settle()
      for (const nodeId of this.running.difference(this.excused)) {
        const refusal = await this.refusalOf(nodeId)
        if (refusal) throw new Error(`at ${new Date(this.now).toISOString()}, broker ${nodeId} ${refusal}`)
      }
    }
  }

  /** Returns the certificate that a broker shows to a client, if it has one. */
  async shownBy(nodeId: number): Promise<X509Certificate | undefined> {
    const address = { host: `broker-${nodeId}`, port: this.#options.onlyLinks ? 9093 : 9092 }
    const events = { data() {}, drain() {}, close() {} }
    const network = this.cluster.simulation.network.host('client')
    const connection = await network.connect(address, () => events, undefined, TLS).catch(() => undefined)
    connection?.destroy()
    return connection && parsed((connection as MemoryConnection).session!.certificate)
  }

  /** Returns why the client refuses a broker, or undefined. */
  async refusalOf(nodeId: number): Promise<string | undefined> {
    const shown = await this.shownBy(nodeId)
    if (!shown) return this.running.has(nodeId) ? 'has no certificate' : undefined
    if (!shown.checkHost(nameOf(nodeId))) return 'lacks its name'
    if (this.now < shown.validFromDate.getTime()) return 'has a certificate of the future'
    if (this.now > shown.validToDate.getTime()) return 'has an expired certificate'
    const issuer = this.trusted.find(one => shown.checkIssued(one) && shown.verify(one.publicKey))
    if (!issuer) return 'has an unknown authority'
    const isValid = issuer.validFromDate.getTime() <= this.now && this.now <= issuer.validToDate.getTime()
    return isValid ? undefined : 'has an authority that is not valid'
  }
}

const parsedCertificates = new Map<string, X509Certificate>()

/** OpenSSL takes longer to parse a certificate than the brokers take for a step. */
function parsed(pem: string): X509Certificate {
  if (parsedCertificates.size > 10) parsedCertificates.clear()
  if (!parsedCertificates.has(pem)) parsedCertificates.set(pem, new X509Certificate(pem))
  return parsedCertificates.get(pem)!
}
