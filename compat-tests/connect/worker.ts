/** Runs a worker of Kafka Connect with the file connectors, standalone or distributed. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort, type Launched, lastLines, launch, until } from '../../test/support/harness/process.ts'
import { connectArguments, ensureConnectJars } from '../support/connect-jars.ts'

export type Properties = Readonly<Record<string, string>>

export interface Worker {
  /** Starts the worker. Resolves when the worker responds over HTTP. */
  start(): Promise<void>
  /** Stops the worker with SIGTERM, as an operator would. */
  stop(): Promise<void>
  /** Sends a request to the worker's HTTP interface, and returns the response. */
  ask(path: string, body?: unknown): Promise<unknown>
}

/**
 * Creates a standalone worker with the connectors in `alone`. Without `alone`, creates a distributed worker,
 * which stores its connectors in topics.
 */
export async function createWorker(
  folder: string,
  bootstrap: string,
  settings: Properties,
  alone?: readonly Properties[],
): Promise<Worker> {
  await ensureConnectJars()
  const address = `http://127.0.0.1:${await freePort()}`
  const log = join(folder, 'worker.log')
  const files = await Promise.all(
    [
      {
        'bootstrap.servers': bootstrap,
        'key.converter': 'org.apache.kafka.connect.storage.StringConverter',
        'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
        'offset.flush.interval.ms': '500',
        'plugin.discovery': 'service_load',
        listeners: address,
        ...settings,
      },
      ...(alone ?? []),
    ].map((properties, index) => writeProperties(join(folder, `${index}.properties`), properties)),
  )
  const mainClass = `org.apache.kafka.connect.cli.Connect${alone ? 'Standalone' : 'Distributed'}`
  let running: Launched | undefined

  async function ask(path: string, body?: unknown): Promise<unknown> {
    const sent = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    }
    // While a worker starts, it may accept a request but never respond.
    const signal = AbortSignal.timeout(10_000)
    const answer = await fetch(`${address}${path}`, { signal, ...(body !== undefined && sent) })
    return answer.status === 204 ? null : answer.json()
  }

  return {
    async start() {
      const started = launch('java', connectArguments(mainClass, files), log)
      running = started
      const answers = async () => {
        if (!started.isRunning) throw new Error(`the worker ended\n${lastLines(log)}`)
        return ask('/').catch(() => undefined)
      }
      await until('the worker to answer', answers, 90_000, 100)
    },
    async stop() {
      running?.kill('SIGTERM')
      await running?.ended
    },
    ask,
  }
}

async function writeProperties(path: string, properties: Properties): Promise<string> {
  const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}\n`)
  await writeFile(path, lines.join(''))
  return path
}
