/**
 * Clients that write numbered records for as long as a test wants, each with idempotence and with its usual
 * number of retries. Each value is `NAME-NUMBER`, and the number is also the key.
 */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs, { type KafkaConfig } from 'kafkajs'
import { ensureKafkaJars, toolArguments } from '../../test/support/harness/kafka-jars.ts'
import { lastLines, launchLines } from '../../test/support/harness/process.ts'

/** The records of one client, and what became of them. */
export interface Written {
  /** Values that the client has seen acknowledged. */
  readonly acknowledged: readonly string[]
  /** Errors that the client has reported to the application. */
  readonly errors: readonly string[]
}

export interface Writing {
  /** Number of acknowledged records so far. */
  readonly count: number
  /** Stops writing, and resolves when the client has an answer for each record. */
  stop(): Promise<Written>
}

export type StartWriting = (bootstrap: string, topic: string) => Promise<Writing>

const PAUSE_MS = 20

/**
 * Each message is sent alone, and the next one follows when it is acknowledged. `options` say how the client
 * connects, and `clientId` is the name in the values.
 */
export async function startKafkajs(
  bootstrap: string,
  topic: string,
  options: Partial<KafkaConfig> = {},
): Promise<Writing> {
  const { clientId = 'kafkajs' } = options
  const brokers = bootstrap.split(',')
  const client = new kafkajs.Kafka({ brokers, clientId, logLevel: kafkajs.logLevel.NOTHING, ...options })
  const producer = client.producer({ idempotent: true })
  await producer.connect()
  const acknowledged: string[] = []
  const errors: string[] = []
  let isStopped = false
  const write = async () => {
    for (let i = 0; !isStopped; i++) {
      const value = `${clientId}-${i}`
      await producer.send({ topic, messages: [{ key: String(i), value }] }).then(
        () => acknowledged.push(value),
        error => errors.push(String(error)),
      )
      await sleep(PAUSE_MS)
    }
    await producer.disconnect()
  }
  const done = write()
  return {
    get count() {
      return acknowledged.length
    },
    async stop() {
      isStopped = true
      await done
      return { acknowledged, errors }
    },
  }
}

/**
 * kcat reads the records from its input, and reports only those that it could not write. Without `-E`, it
 * ends when all its connections are closed, even if other nodes run.
 */
const startKcat: StartWriting = async (bootstrap, topic) => {
  const folder = mkdtempSync(join(tmpdir(), 'loggerhead-compat-kcat-'))
  const log = join(folder, 'kcat.log')
  const args = ['-b', bootstrap, '-P', '-t', topic, '-K', ':', '-X', 'enable.idempotence=true', '-u', '-E']
  const child = launchLines('kcat', args, log, () => {})
  const written: string[] = []
  const timer = setInterval(() => {
    const value = `kcat-${written.length}`
    child.write(`${written.length}:${value}\n`)
    written.push(value)
  }, PAUSE_MS)
  return {
    get count() {
      return written.length
    },
    async stop() {
      clearInterval(timer)
      child.end()
      const code = await child.ended
      const complaints = lastLines(log, 50)
        .split('\n')
        .filter(line => /Delivery failed|Fatal/.test(line))
      return { acknowledged: written, errors: code === 0 ? complaints : [...complaints, `exit ${code}`] }
    },
  }
}

/** Kafka's own program for such tests. It prints a line for each record. */
const startJava: StartWriting = async (bootstrap, topic) => {
  await ensureKafkaJars()
  const folder = mkdtempSync(join(tmpdir(), 'loggerhead-compat-java-'))
  const config = join(folder, 'producer.properties')
  // Without this file, the program would not retry.
  writeFileSync(config, 'retries=2147483647\nenable.idempotence=true\n')
  const options = [
    '--bootstrap-server',
    bootstrap,
    '--topic',
    topic,
    '--throughput',
    String(1_000 / PAUSE_MS),
  ]
  const args = toolArguments('kafka-verifiable-producer', [...options, '--command-config', config])
  const acknowledged: string[] = []
  const errors: string[] = []
  const child = launchLines('java', args, join(folder, 'java.log'), line => {
    const { name, value, message } = JSON.parse(line) as { name: string; value: string; message?: string }
    if (name === 'producer_send_success') acknowledged.push(value)
    if (name === 'producer_send_error') errors.push(`${value}: ${message}`)
  })
  return {
    get count() {
      return acknowledged.length
    },
    async stop() {
      child.kill('SIGTERM')
      await child.ended
      await child.drained
      return { acknowledged, errors }
    },
  }
}

export const producers: Readonly<Record<string, StartWriting>> = {
  kafkajs: startKafkajs,
  kcat: startKcat,
  java: startJava,
}
