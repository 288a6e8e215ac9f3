/**
 * Runs the broker under attack in a separate process. Provides its log, and connections that can send any
 * bytes.
 */

import { readFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import type { Random } from '../../src/base/random.ts'
import { handlers } from '../../src/broker/handlers/index.ts'
import { FrameAssembler } from '../../src/protocol/frame.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { type LogLine, parseLog } from '../support/checkers/log-defects.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { topicNames } from '../support/fixtures/plausible-values.ts'
import { type BrokerProcess, startBroker } from '../support/harness/broker.ts'
import { collectGarbageOf, collectingEnvironment } from '../support/harness/collecting.ts'
import { freePort, until } from '../support/harness/process.ts'
import { LoginListeners, PASSWORD, USER } from './login-listeners.ts'

/** Passwords in the broker's settings, which must not appear in any output. */
export const SECRET = 'hunter2-keystore'
export const JAAS_SECRET = 'hunter2-jaas'

const settings = {
  'loggerhead.log.level': 'debug',
  // The cache is small, so that a memory leak is noticeable.
  'loggerhead.tail.cache.bytes': '8388608',
  // The cleaner runs often, so that it compacts topics during the attacks.
  'log.cleaner.backoff.ms': '500',
  'loggerhead.volumes.listeners': 'nbd://127.0.0.1:0',
  'loggerhead.files.listeners': 'nfs://127.0.0.1:0',
  'loggerhead.schemas.listeners': 'http://127.0.0.1:0',
  'loggerhead.events.listeners': 'http://127.0.0.1:0',
  'loggerhead.s3.listeners': 'http://127.0.0.1:0',
  'loggerhead.s3.access.key.id': USER,
  'loggerhead.s3.secret.access.key': PASSWORD,
  'ssl.keystore.password': SECRET,
  'sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="${JAAS_SECRET}";`,
}

type TargetParts = Pick<
  Target,
  'broker' | 'random' | 'httpPort' | 'storePort' | 'exportPorts' | 'servicePorts' | 'listeners'
>

export class Target {
  readonly broker: BrokerProcess
  readonly httpPort: number
  /** Port of the key-value store. */
  readonly storePort: number
  readonly exportPorts: Readonly<Record<'nbd' | 'nfs', number>>
  readonly servicePorts: Readonly<Record<'schemas' | 'events' | 's3', number>>
  readonly listeners: LoginListeners
  readonly random: Random
  readonly #clients: RawClient[] = []

  private constructor({
    broker,
    random,
    httpPort,
    storePort,
    exportPorts,
    servicePorts,
    listeners,
  }: TargetParts) {
    this.broker = broker
    this.random = random
    this.httpPort = httpPort
    this.storePort = storePort
    this.exportPorts = exportPorts
    this.servicePorts = servicePorts
    this.listeners = listeners
  }

  static async start(random: Random): Promise<Target> {
    Object.assign(process.env, collectingEnvironment)
    const storePort = await freePort()
    // The floods must reach the store itself, although some listeners have SASL.
    const store = {
      'loggerhead.kv.listeners': `http://127.0.0.1:${storePort}`,
      'loggerhead.kv.public': 'true',
    }
    const listeners = await LoginListeners.create()
    const broker = await startBroker('loggerhead', {
      settings: { ...settings, ...store, ...listeners.settings },
      listeners: listeners.addresses,
    })
    for (const name of Object.keys(collectingEnvironment)) delete process.env[name]
    const ready = await until('the log line "ready"', () =>
      parseLog(readFileSync(broker.logFile, 'utf8')).find(({ event }) => event === 'ready'),
    )
    const portOf = (name: string) => (ready[name] as { port: number }[])[0]!.port
    const exportPorts = { nbd: portOf('volumes'), nfs: portOf('files') }
    const servicePorts = { schemas: portOf('schemas'), events: portOf('events'), s3: portOf('s3') }
    const ports = { httpPort: portOf('http'), storePort, exportPorts, servicePorts }
    return new Target({ broker, random, listeners, ...ports })
  }

  get port(): number {
    return this.broker.port
  }

  get pid(): number {
    return this.broker.pid
  }

  /** Makes the broker collect garbage and return unused memory to the system. */
  async collectGarbage(): Promise<void> {
    if (this.broker.isRunning) await collectGarbageOf(this.pid)
  }

  log(): LogLine[] {
    return parseLog(this.logText())
  }

  logText(): string {
    return readFileSync(this.broker.logFile, 'utf8')
  }

  /** Opens a client that sends valid requests. The client is closed when `remove` is called. */
  async client(): Promise<RawClient> {
    const client = await RawClient.connect(this.port)
    this.#clients.push(client)
    return client
  }

  /**
   * Creates the topics that the attacks need, unless they exist already. Returns the ids of the new topics.
   */
  async createTopics(): Promise<string[]> {
    const client = await this.client()
    const topics = topicNames.map(name => ({
      name,
      numPartitions: 2,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }))
    const answer = await client.request(CreateTopics, 7, { topics, timeoutMs: 5_000 })
    await client.close()
    return answer.topics.filter(({ errorCode }) => errorCode === 0).map(({ topicId }) => topicId)
  }

  probe(): Promise<Probe> {
    return Probe.open(this.port)
  }

  /**
   * Sends bytes on a new connection. Returns the first response, or `closed` if the broker closes the
   * connection. Throws if neither happens within 5 seconds.
   */
  async answerTo(bytes: Buffer, port = this.port): Promise<Buffer | 'closed'> {
    const probe = await Probe.open(port)
    probe.send(bytes)
    const answer = await probe.answer()
    probe.close()
    return answer
  }

  async remove(): Promise<void> {
    for (const client of this.#clients) await client.close()
    await this.broker.remove()
    await this.listeners.remove()
  }
}

const ANSWER_MS_MAX = 5_000

/** A connection that sends arbitrary bytes. */
export class Probe {
  readonly socket: Socket
  readonly #answers: Buffer[] = []
  #taken = 0
  #isClosed = false
  #wake: () => void = () => {}

  private constructor(socket: Socket) {
    this.socket = socket
    const assembler = new FrameAssembler({
      frameBytesMax: 2 ** 30,
      frameBytesMin: 4,
      deliver: frame => this.#answers.push(frame),
    })
    socket.on('data', chunk => {
      assembler.push(chunk as Buffer)
      this.#wake()
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      this.#isClosed = true
      this.#wake()
    })
  }

  static async open(port: number): Promise<Probe> {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true })
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve)
      socket.once('error', reject)
    })
    return new Probe(socket)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** All responses received so far. */
  get answers(): readonly Buffer[] {
    return this.#answers
  }

  send(bytes: Buffer): void {
    this.socket.write(bytes)
  }

  /** Resolves when data arrives, when the connection closes, or after `timeoutMs`. */
  async change(timeoutMs: number): Promise<void> {
    if (this.#isClosed) return
    await new Promise<void>(resolve => {
      const timer = setTimeout(resolve, timeoutMs)
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }

  /**
   * Returns the next response without its size field, or `closed` if the broker has closed the connection.
   */
  async answer(timeoutMs = ANSWER_MS_MAX): Promise<Buffer | 'closed'> {
    const deadline = performance.now() + timeoutMs
    while (this.#answers.length === this.#taken) {
      if (this.#isClosed) return 'closed'
      const leftMs = deadline - performance.now()
      if (leftMs <= 0) throw new Error('there was no response, and the connection stayed open')
      await this.change(leftMs)
    }
    return this.#answers[this.#taken++]!
  }

  close(): void {
    this.socket.resetAndDestroy()
  }
}

/**
 * Yields every version that the broker advertises, for each API that it serves. The broker refuses some of
 * these versions.
 */
export function* servedVersions(): Generator<{ api: (typeof handlers)[number]['api']; version: number }> {
  for (const { api, versions } of handlers) {
    for (let version = versions[0]; version <= versions[1]; version++) {
      if (version >= api.versions[0]) yield { api, version }
    }
  }
}
