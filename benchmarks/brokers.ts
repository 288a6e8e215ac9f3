/**
 * Runs the brokers that the benchmarks compare, each as a process of its own. Apache Kafka uses its default
 * settings and the Java options of its own start script. Loggerhead runs from its installed package
 * (install.ts). The data folders of all brokers are on the same disk.
 */
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { classpath, ensureKafkaJars, log4j } from '../compat-tests/support/kafka-jars.ts'
import {
  freePort,
  type Launched,
  lastLines,
  launch,
  runOrThrow,
  sleep,
} from '../compat-tests/support/process.ts'
import { commandIn, node } from './install.ts'
import { load, type Shape, type Target } from './load.ts'

export type Settings = Record<string, string>

/** Settings that make Loggerhead acknowledge records before they are synced, as Kafka does by default. */
export const unsynced: Settings = {
  'log.flush.interval.messages': '9223372036854775807',
  'loggerhead.unsynced.acks': 'true',
}

export interface Recipe {
  kind: 'kafka' | 'loggerhead'
  settings?: Settings
  /** Additional options for `loggerhead start`. */
  flags?: readonly string[]
  /** Additional options for Node. */
  nodeFlags?: readonly string[]
  /** Whether clients connect with TLS. */
  hasTls?: boolean
  /** A further listener, such as `LOGIN://127.0.0.1:9093`. */
  otherListener?: string
}

const certificates = fileURLToPath(new URL('../test/support/certificates', import.meta.url))
const authority = join(certificates, 'authority.pem')

/** Returns the settings that both kinds of brokers need to listen on a port. */
function listenerSettings(port: number, { hasTls, otherListener }: Recipe): Settings {
  const own = `${hasTls ? 'SSL' : 'PLAINTEXT'}://127.0.0.1:${port}`
  const listeners = otherListener ? `${own},${otherListener}` : own
  if (!hasTls) return { listeners }
  return {
    listeners,
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': join(certificates, 'server.pem'),
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': authority,
    // Otherwise Kafka selects a slower cipher than Loggerhead, which leaves the choice to the client.
    'ssl.cipher.suites': 'TLS_AES_128_GCM_SHA256',
  }
}

export interface Broker extends Target {
  readonly name: string
  readonly folder: string
  /**
   * Starts the broker. Returns the time in milliseconds until the broker has acknowledged a record in every
   * partition of a topic. `probe` describes this topic.
   */
  start(probe?: Shape): Promise<number>
  stop(): Promise<void>
  kill(): Promise<void>
  remove(): Promise<void>
}

const startSecondsMax = 180

export async function prepareBroker(name: string, recipe: Recipe, parent: string): Promise<Broker> {
  const folder = join(parent, name)
  await rm(folder, { recursive: true, force: true })
  await mkdir(folder, { recursive: true })
  const port = await freePort()
  const [command, args] = await (recipe.kind === 'kafka' ? kafka : loggerhead)(folder, port, recipe)
  const logFile = join(folder, 'broker.log')
  let process: Launched | undefined

  async function end(signal: NodeJS.Signals): Promise<void> {
    process?.kill(signal)
    await process?.ended
    process = undefined
  }

  async function start(probe: Shape = { topic: 'ready' }): Promise<number> {
    const ready = load('ready', broker, { seconds: startSecondsMax, bytes: 100, ...probe })
    ready.catch(() => {}) // prevents an unhandled rejection before the promise is awaited below
    await sleep(100) // the probe must already be trying to connect when the broker starts
    const startedAt = performance.timeOrigin + performance.now()
    const started = launch(command, args, logFile)
    process = started
    const ended = started.ended.then(code => {
      throw new Error(`${name} ended with ${code}:\n${lastLines(logFile)}`)
    })
    ended.catch(() => {}) // prevents an unhandled rejection when the broker is stopped later
    const { readyAtUnixMs } = await Promise.race([ready, ended])
    return readyAtUnixMs - startedAt
  }

  const broker: Broker = {
    name,
    folder,
    address: `127.0.0.1:${port}`,
    authority: recipe.hasTls ? authority : undefined,
    get pid() {
      return process?.pid ?? 0
    },
    start,
    stop: () => end('SIGTERM'),
    kill: () => end('SIGKILL'),
    remove: async () => {
      await end('SIGKILL')
      await rm(folder, { recursive: true, force: true })
    },
  }
  return broker
}

type Command = [command: string, args: string[]]

async function loggerhead(folder: string, port: number, recipe: Recipe): Promise<Command> {
  const settings = {
    ...listenerSettings(port, recipe),
    'loggerhead.http.port': '0',
    'loggerhead.kv.listeners': 'http://localhost:0',
    ...recipe.settings,
  }
  const set = Object.entries(settings).flatMap(([name, value]) => ['--set', `${name}=${value}`])
  const command = [commandIn(dirname(folder)), 'start', '--data', join(folder, 'data')]
  return [node, [...(recipe.nodeFlags ?? []), ...command, ...(recipe.flags ?? []), ...set]]
}

/** The Java options that Kafka's scripts bin/kafka-server-start.sh and bin/kafka-run-class.sh set. */
const javaOptions = [
  '-Xmx1G',
  '-Xms1G',
  '-server',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
  '-XX:+ExplicitGCInvokesConcurrent',
  '-Djava.awt.headless=true',
]

/** An arbitrary cluster id: 16 bytes in base64url. */
const clusterId = 'loggerheadBenchmarksAA'

async function kafka(folder: string, port: number, recipe: Recipe): Promise<Command> {
  await ensureKafkaJars()
  const controllerPort = await freePort()
  const own = listenerSettings(port, recipe)
  const listeners = `${own.listeners},CONTROLLER://127.0.0.1:${controllerPort}`
  const properties: Settings = {
    'process.roles': 'broker,controller',
    'node.id': '1',
    'controller.quorum.bootstrap.servers': `127.0.0.1:${controllerPort}`,
    ...own,
    listeners,
    'advertised.listeners': listeners,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
    ...(recipe.hasTls && { 'security.inter.broker.protocol': 'SSL' }),
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': join(folder, 'logs'),
    // A cluster of one broker needs these values. All other settings have Kafka's defaults.
    'offsets.topic.replication.factor': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
    ...recipe.settings,
  }
  const propertiesFile = join(folder, 'server.properties')
  const log4jFile = join(folder, 'log4j2.yaml')
  const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}\n`)
  await writeFile(propertiesFile, lines.join(''))
  await writeFile(log4jFile, log4j('SYSTEM_OUT', 'INFO'))
  const java = [`-Dlog4j2.configurationFile=${log4jFile}`, '-cp', classpath]
  const format = ['format', '--standalone', '--cluster-id', clusterId, '--config', propertiesFile]
  await runOrThrow('java', ['-Xmx256m', ...java, 'kafka.tools.StorageTool', ...format])
  return ['java', [...javaOptions, ...java, 'kafka.Kafka', propertiesFile]]
}
