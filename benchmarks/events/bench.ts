/** Starts the servers that the rows of the event bus's benchmark compare. */
import { join } from 'node:path'
import { freePort, lastLines, launchLines } from '../../test/support/harness/process.ts'
import { type Broker, prepareBroker } from '../brokers.ts'
import type { Finding } from '../finding.ts'
import { node } from '../install.ts'
import { nodeClientPath } from '../kafka/rows/clients.ts'
import { load, type Target } from '../load.ts'
import { compareIdle, inTurn, warmUp } from '../rounds.ts'

export type Row = (bench: Bench) => Promise<Finding[]>

/** A server of HTTP. Its processes include its broker. */
export interface Server extends Target {
  readonly url: string
}

/** A new Loggerhead that runs. Its `url` is that of the first node. */
export interface Bus extends Server, AsyncDisposable {
  readonly broker: Broker
}

interface Options {
  /** The folder in which the package is installed. */
  readonly folder: string
  /** The folder with the package of an older commit, if there is one. */
  readonly baseFolder: string | undefined
  readonly peer: Server | undefined
  readonly rounds: number
  readonly seconds: number
  readonly scale: number
}

let names = 0
/** Returns a name that no earlier run has used, so the peer need not be empty. */
export const newName = () => `bench-${Date.now()}-${names++}`

/** Sends a body as JSON, and returns the answer. Throws if the request fails. */
export async function send<Answer>(
  method: string,
  url: string,
  body?: object,
  mediaType = 'application/json',
) {
  const response = await fetch(url, {
    method,
    headers: { 'content-type': mediaType },
    body: JSON.stringify(body),
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`${method} ${url}: ${text}`)
  return (text && JSON.parse(text)) as Answer
}

export class Bench implements AsyncDisposable {
  readonly options: Options
  #kafka: Broker | undefined

  constructor(options: Options) {
    this.options = options
  }

  scaled(count: number): number {
    return Math.ceil(count * this.options.scale)
  }

  /** Like `inTurn`, after at least `warmRuns` that only warm each side up. */
  async warmInTurn<Side extends Target, Sample>(
    sides: readonly Side[],
    warmRuns: number,
    measure: (side: Side) => Promise<Sample>,
  ): Promise<Sample[][]> {
    for (const side of sides) await warmUp(side, warmRuns, () => measure(side))
    return inTurn(sides, this.options.rounds, measure)
  }

  async startBus(nodes = 1): Promise<Bus> {
    const ports = await Promise.all(Array.from({ length: nodes }, () => freePort()))
    const settingsOf = (nodeId: number) => ({
      'loggerhead.events.listeners': `http://127.0.0.1:${ports[nodeId - 1]}`,
    })
    const settings = { 'loggerhead.events.push.allowed.networks': '127.0.0.0/8' }
    const broker = await prepareBroker(
      newName(),
      { kind: 'loggerhead', nodes, settings, settingsOf },
      this.options.folder,
    )
    await broker.start()
    const address = `127.0.0.1:${ports[0]}`
    return {
      url: `http://${address}`,
      address,
      pids: broker.pids,
      broker,
      [Symbol.asyncDispose]: broker.remove,
    }
  }

  /** Starts event-relay.mjs on a new topic of Apache Kafka. */
  async startRelay(mode: 'streams' | 'push', topic: string, target: string) {
    const broker = await this.#startKafka()
    await broker.createTopic(topic)
    const logFile = join(this.options.folder, 'relay.log')
    const ready = Promise.withResolvers<unknown>()
    const args = [nodeClientPath('event-relay.mjs'), mode, broker.address, topic, target]
    const relay = launchLines(node, args, logFile, ready.resolve)
    relay.ended.then(() => ready.reject(new Error(`the relay has ended:\n${lastLines(logFile)}`)))
    await ready.promise
    const { address, pids } = broker
    return { address, pids: [relay.pid, ...pids], broker, [Symbol.dispose]: () => relay.kill('SIGKILL') }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#kafka?.remove()
  }

  /** The rows send too few requests to warm a JVM up, so producers and consumers at full speed do that. */
  async #startKafka(): Promise<Broker> {
    if (this.#kafka) return this.#kafka
    const settings = { 'group.initial.rebalance.delay.ms': '0' }
    const kafka = await prepareBroker('kafka', { kind: 'kafka', settings }, this.options.folder)
    this.#kafka = kafka
    await kafka.start()
    const shape = { topic: 'ready', records: 1, rate: 5_000, seconds: this.options.seconds }
    await warmUp(kafka, 2, () => load('latency', kafka, shape))
    return kafka
  }
}

export const unused: Row = ({ options: { folder, baseFolder, rounds } }) => {
  const settings = { 'loggerhead.events.listeners': 'http://localhost:0' }
  const sides = [
    () => prepareBroker('unused', { kind: 'loggerhead', settings }, folder),
    () => prepareBroker('without', { kind: 'loggerhead' }, baseFolder ?? folder),
  ]
  return compareIdle('a broker whose bus is not used, against one without it', sides, 2 * rounds)
}
