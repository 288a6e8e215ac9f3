/**
 * Runs a broker under test: Loggerhead or Apache Kafka. A test can stop or kill the broker, and start it
 * again with the same folder and port. Both kinds of broker get the same settings, so that their responses
 * can be compared.
 */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { classpath, ensureKafkaJars, log4j } from './kafka-jars.ts'
import { freePort, type Launched, lastLines, launch, runOrThrow, until } from './process.ts'

export const brokerKinds = ['kafka', 'loggerhead'] as const
export type BrokerKind = (typeof brokerKinds)[number]

export interface BrokerOptions {
  settings?: Record<string, string>
  /** Folder for all files of the broker. `remove` deletes it. The default is a new temporary folder. */
  folder?: string
  /** File for the output of the broker. By default, this file is in the broker's folder. */
  logFile?: string
  /** Additional environment variables. */
  env?: Record<string, string>
  /** Class path for a test's own classes, such as plugins for Apache Kafka. */
  classpath?: string
  /**
   * Another command that runs the broker's command, for example to limit its memory. The broker's command and
   * its arguments are appended to this list.
   */
  under?: readonly string[]
  /** Port of the listener PLAINTEXT. The default is a free port. */
  port?: number
  /** Time limit of the start, for a test that starts many brokers on a busy machine. */
  startMs?: number
  /** The address on which Loggerhead listens. The default is the loopback address. */
  bindHost?: string
  /** Folder with a checkout of Loggerhead. The default is this repository. */
  sources?: string
  /** The place of the broker in a cluster. By default, the broker is alone. */
  member?: Member
  /** Listeners for clients besides PLAINTEXT, such as `SSL://127.0.0.1:9094`. */
  listeners?: readonly string[]
}

/** One node of a cluster, as `cluster.ts` starts it. */
export interface Member {
  readonly nodeId: number
  /** The ports on which the nodes 1, 2, 3 … connect to each other. */
  readonly controllerPorts: readonly number[]
}

export interface Endpoint {
  readonly kind: BrokerKind
  readonly host: string
  readonly port: number
  /** The address for clients, as `host:port`. */
  readonly bootstrap: string
}

export interface BrokerProcess extends Endpoint {
  /** Log directory of the broker, which contains one folder for each partition. */
  readonly logFolder: string
  readonly logFile: string
  readonly pid: number
  readonly isRunning: boolean
  /**
   * Starts the broker. Resolves when the broker responds. After `stop` or `kill`, the broker can be started
   * again with the same folder and port.
   */
  start(): Promise<void>
  /** Sends SIGTERM, and returns the exit code. */
  stop(): Promise<number>
  /** Sends SIGKILL, and resolves when the process has ended. */
  kill(): Promise<void>
  /** Kills the broker, and removes all its files. */
  remove(): Promise<void>
}

const repository = fileURLToPath(new URL('../../..', import.meta.url))

/**
 * Cluster id of Apache Kafka, which can be any 16 bytes in base64url. It is fixed, because a random id could
 * begin with a dash. Kafka's format tool would then read the id as an option.
 */
const clusterId = 'loggerheadCompatTestsA'

/** Settings for both brokers, suitable for a single broker that starts quickly. */
const sharedSettings = {
  'node.id': '1',
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.replication.factor': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
}

export async function createBroker(kind: BrokerKind, options: BrokerOptions = {}): Promise<BrokerProcess> {
  const folder = options.folder ?? (await mkdtemp(join(tmpdir(), `loggerhead-compat-${kind}-`)))
  await mkdir(folder, { recursive: true })
  const port = options.port ?? (await freePort())
  const { member } = options
  const settings = { ...sharedSettings, ...(member && settingsOf(member)), ...options.settings }
  const recipe =
    kind === 'kafka'
      ? await kafkaRecipe(folder, port, settings, options)
      : loggerheadRecipe(folder, port, settings, options)
  const { logFile = join(folder, `${kind}.log`), env } = options
  const [command, ...args] = [...(options.under ?? []), recipe.command, ...recipe.args]
  return supervise(kind, folder, port, {
    ...recipe,
    command: command!,
    args,
    startMs: options.startMs ?? recipe.startMs,
    logFile,
    env: { ...process.env, ...env },
  })
}

export async function startBroker(kind: BrokerKind, options?: BrokerOptions): Promise<BrokerProcess> {
  const broker = await createBroker(kind, options)
  await broker.start().catch(async error => {
    await broker.remove()
    throw error
  })
  return broker
}

/** Stops a broker and removes its files. Throws if it had ended before, and keeps its log then. */
export async function stopAndRemove(broker: BrokerProcess): Promise<void> {
  if (!broker.isRunning) throw new Error(`${broker.kind} ended during the suite; see ${broker.logFile}`)
  await broker.stop()
  await broker.remove()
}

function settingsOf({ nodeId, controllerPorts }: Member): Record<string, string> {
  return {
    'node.id': String(nodeId),
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': controllerPorts
      .map((port, index) => `${index + 1}@127.0.0.1:${port}`)
      .join(','),
    'default.replication.factor': '3',
    'offsets.topic.replication.factor': '3',
  }
}

interface Recipe {
  command: string
  args: string[]
  logFolder: string
  startMs: number
}

function loggerheadRecipe(
  folder: string,
  port: number,
  settings: Record<string, string>,
  { bindHost = '127.0.0.1', member, sources = repository, listeners: others = [] }: BrokerOptions,
): Recipe {
  const logFolder = join(folder, 'data')
  const controller = member ? `,CONTROLLER://127.0.0.1:${member.controllerPorts[member.nodeId - 1]}` : ''
  const listeners = [`PLAINTEXT://${bindHost}:${port}${controller}`, ...others].join(',')
  const all = {
    // Several brokers run at the same time, and would compete for the default ports.
    'loggerhead.http.port': '0',
    'loggerhead.kv.listeners': '',
    'loggerhead.schemas.listeners': '',
    // Scenarios write records with fixed timestamps, which have expired. Retention must wait until they are
    // read.
    'loggerhead.retention.initial.delay.ms': '300000',
    ...settings,
    listeners,
  }
  const flags = Object.entries(all).flatMap(([name, value]) => ['--set', `${name}=${value}`])
  // The option --data also sets `log.dirs`, so it is left out if a test sets `log.dirs` itself.
  const data = settings['log.dirs'] === undefined ? ['--data', logFolder] : []
  const args = [join(sources, 'bin/loggerhead.js'), 'start', ...flags, ...data]
  return { command: process.execPath, args, logFolder, startMs: 30_000 }
}

async function kafkaRecipe(
  folder: string,
  port: number,
  settings: Record<string, string>,
  { classpath: extraClasspath = '', member, listeners: others = [], startMs = 120_000 }: BrokerOptions,
): Promise<Recipe> {
  await ensureKafkaJars()
  const controllerPort = member?.controllerPorts[member.nodeId - 1] ?? (await freePort())
  const logFolder = join(folder, 'logs')
  const own = [`PLAINTEXT://127.0.0.1:${port}`, `CONTROLLER://127.0.0.1:${controllerPort}`]
  const listeners = [...own, ...others].join(',')
  const properties = {
    'process.roles': 'broker,controller',
    ...(!member && { 'controller.quorum.bootstrap.servers': `127.0.0.1:${controllerPort}` }),
    listeners,
    'advertised.listeners': listeners,
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': logFolder,
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
    // By default, Apache Kafka looks for late transactions only every 10 s.
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': '500',
    ...settings,
  }
  const propertiesFile = join(folder, 'server.properties')
  const log4jFile = join(folder, 'log4j2.yaml')
  await writeFile(
    propertiesFile,
    Object.entries(properties)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(''),
  )
  await writeFile(log4jFile, log4j('SYSTEM_OUT', 'INFO'))
  const jvm = ['-Xmx768m', '-XX:+UseSerialGC', `-Dlog4j2.configurationFile=${log4jFile}`]
  jvm.push('-cp', [classpath, extraClasspath].filter(Boolean).join(':'))
  const format = ['format', '--cluster-id', clusterId, '--config', propertiesFile]
  if (!member) format.push('--standalone')
  const formatting = [...jvm, '-XX:TieredStopAtLevel=1', 'kafka.tools.StorageTool', ...format]
  await runOrThrow('java', formatting, { timeoutMs: startMs })
  return { command: 'java', args: [...jvm, 'kafka.Kafka', propertiesFile], logFolder, startMs }
}

interface Supervised extends Recipe {
  logFile: string
  env: NodeJS.ProcessEnv
}

function supervise(kind: BrokerKind, folder: string, port: number, recipe: Supervised): BrokerProcess {
  const { logFile, env } = recipe
  const host = '127.0.0.1'
  let broker: Launched | undefined

  async function start(): Promise<void> {
    const started = launch(recipe.command, recipe.args, logFile, { env })
    broker = started
    await until(
      `${kind} to answer on port ${port}`,
      async () => {
        if (!started.isRunning) throw new Error(`${kind} ended instead of starting`)
        return isServing(host, port)
      },
      recipe.startMs,
    ).catch(error => {
      started.kill('SIGKILL')
      throw new Error(`${error instanceof Error ? error.message : error}\n${lastLines(logFile)}`)
    })
  }

  async function end(signal: NodeJS.Signals): Promise<number> {
    if (!broker) return 0
    broker.kill(signal)
    return broker.ended
  }

  return {
    kind,
    host,
    port,
    bootstrap: `${host}:${port}`,
    logFolder: recipe.logFolder,
    logFile,
    get pid() {
      return broker?.pid ?? -1
    },
    get isRunning() {
      return broker?.isRunning ?? false
    },
    start,
    stop: () => end('SIGTERM'),
    kill: async () => void (await end('SIGKILL')),
    remove: async () => {
      await end('SIGKILL')
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/**
 * Sends a Metadata request, and returns whether the response contains a broker. Just after its start, Apache
 * Kafka accepts connections, but its responses do not contain the broker itself yet.
 */
export function isServing(host: string, port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(port, host)
    const received: Buffer[] = []
    const settle = (isUp: boolean) => {
      socket.destroy()
      resolve(isUp)
    }
    socket.setTimeout(1_000, () => settle(false))
    socket.on('error', () => settle(false))
    socket.on('close', () => settle(false))
    // This is a Metadata request of version 1 with correlation id 1, and without a client id and topics.
    socket.on('connect', () => socket.write(Buffer.from('0000000e0003000100000001ffff00000000', 'hex')))
    socket.on('data', (chunk: Buffer) => {
      received.push(chunk)
      const answer = Buffer.concat(received)
      // The response begins with its size, the correlation id and the number of brokers.
      if (answer.length >= 12) settle(answer.readInt32BE(8) > 0)
    })
  })
}
