/**
 * Runs a broker for load tests in a separate process, and measures this process from outside. At the same
 * time, a client sends a few requests, to check that the broker still serves other clients.
 */

import { type ReadMetric, readPrometheusText } from '../support/checkers/prometheus-text.ts'
import { createTopic } from '../support/clients/partition-requests.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { type BrokerOptions, type BrokerProcess, createBroker } from '../support/harness/broker.ts'
import { freePort, lastLines } from '../support/harness/process.ts'
import { PoliteClient, type PoliteOptions, type PoliteStretch } from './polite-client.ts'
import { ProcessWatch } from './process-watch.ts'

export interface LoadedBrokerOptions extends BrokerOptions {
  polite?: Partial<PoliteOptions> & { configs?: Readonly<Record<string, string>> }
}

export class LoadedBroker {
  readonly process: BrokerProcess
  readonly watch: ProcessWatch
  readonly polite: PoliteClient
  /** The connection for requests that prepare the load. */
  readonly admin: RawClient
  readonly #httpPort: number
  readonly #clients: RawClient[] = []

  private constructor(process: BrokerProcess, polite: PoliteClient, admin: RawClient, httpPort: number) {
    this.process = process
    this.watch = new ProcessWatch(process.pid)
    this.polite = polite
    this.admin = admin
    this.#httpPort = httpPort
  }

  /**
   * Starts a broker, and a client that sends a few requests at regular intervals. Calls `run` while both are
   * running. Afterwards stops both and removes the broker's files, even after an error. Returns the problems.
   */
  static async load(
    { polite: { configs, ...polite } = {}, ...options }: LoadedBrokerOptions,
    run: (broker: LoadedBroker) => Promise<string[]>,
  ): Promise<string[]> {
    const httpPort = await freePort()
    const settings = { 'loggerhead.http.port': String(httpPort), ...options.settings }
    const process = await createBroker('loggerhead', { ...options, settings })
    let broker: LoadedBroker | undefined
    try {
      await process.start()
      const admin = await RawClient.connect(process.port)
      await createTopic(admin, 'polite', configs)
      const client = await PoliteClient.start({ port: process.port, topic: 'polite', ...polite })
      broker = new LoadedBroker(process, client, admin, httpPort)
      const problems = await run(broker)
      if (!process.isRunning) problems.push('the broker has ended')
      return problems.length > 0 ? [...problems, ...loudLines(process.logFile)] : problems
    } catch (error) {
      const message = error instanceof Error ? (error.stack ?? error.message) : String(error)
      return [message, ...loudLines(process.logFile)]
    } finally {
      broker?.watch.stop()
      await broker?.polite.abandon()
      await broker?.release()
      await process.remove()
    }
  }

  get port(): number {
    return this.process.port
  }

  /** Opens a connection for the load. `release` closes all these connections. */
  async connect(): Promise<RawClient> {
    const client = await RawClient.connect(this.port)
    this.#clients.push(client)
    return client
  }

  /** Closes the connections of the load. */
  async release(): Promise<void> {
    for (const client of this.#clients.splice(0)) await client.close()
  }

  async metrics(): Promise<Map<string, ReadMetric>> {
    const response = await fetch(`http://127.0.0.1:${this.#httpPort}/metrics`)
    return readPrometheusText(await response.text())
  }

  /** Returns the sum of a metric over all its labels. */
  async metric(name: string): Promise<number> {
    const metric = (await this.metrics()).get(name)
    return metric?.samples.reduce((sum, { value }) => sum + value, 0) ?? 0
  }
}

/** Returns the last warnings and errors in the broker's log. */
function loudLines(logFile: string): string[] {
  const shown = 5
  const lines = lastLines(logFile, 2_000).split('\n')
  return lines.filter(line => /"level":(?:[456]0|"(?:warn|error|fatal)")|Error/.test(line)).slice(-shown)
}

export const mib = (value: number) => `${value.toFixed(1)} MiB`

export function politeLine({ answered, p50Ms, p99Ms, maxMs, lost, timeouts }: PoliteStretch): string {
  const ms = (value: number) => value.toFixed(1)
  return `${answered} answers, p50 ${ms(p50Ms)} p99 ${ms(p99Ms)} max ${ms(maxMs)} ms, ${lost} lost, ${timeouts} timed out`
}

export const say = (text: string) => console.log(`        ${text}`)
