/**
 * Runs the brokers that the benchmarks compare: one process, or a cluster of several. Apache Kafka uses its
 * default settings and the Java options of its own start script. Loggerhead runs from its installed package
 * (install.ts). The data folders of all brokers are on the same disk.
 */
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  freePort,
  type Launched,
  lastLines,
  launch,
  runOrThrow,
  sleep,
  until,
} from '../test/support/harness/process.ts'
import { commandIn, node } from './install.ts'
import { ensureKafka, javaArguments } from './kafka-release.ts'
import { load, type Shape, type Target } from './load.ts'

export type Settings = Record<string, string>

/** Settings that make Loggerhead acknowledge records before they are synced, as Kafka does by default. */
export const unsynced: Settings = {
  'log.flush.interval.messages': '9223372036854775807',
  'loggerhead.unsynced.acks.enable': 'true',
}

export interface Recipe {
  kind: 'kafka' | 'loggerhead'
  /** The number of nodes, 1 by default. Each has a replica of every partition, and the first one leads. */
  nodes?: number
  settings?: Settings
  /** Further settings of one node of Loggerhead. */
  settingsOf?: (nodeId: number) => Settings
  /** Additional options for `loggerhead start`. */
  flags?: readonly string[]
  /** Additional options for Node. */
  nodeFlags?: readonly string[]
  /** Further options for Node on one node. */
  nodeFlagsOf?: (nodeId: number) => readonly string[]
  /** Whether clients connect with TLS. */
  hasTls?: boolean
  /** A further listener, such as `LOGIN://127.0.0.1:9093`. */
  otherListener?: string
}

const certificates = fileURLToPath(new URL('../test/support/fixtures/certificates', import.meta.url))
export const authority = join(certificates, 'authority.pem')

export const tlsSettings: Settings = {
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': join(certificates, 'server.pem'),
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.location': authority,
  // Otherwise Kafka selects a slower cipher than Loggerhead, which leaves the choice to the client.
  'ssl.cipher.suites': 'TLS_AES_128_GCM_SHA256',
}

/** Returns the settings that both kinds of brokers need to listen on a port. */
function listenerSettings(port: number, { hasTls, otherListener }: Recipe): Settings {
  const own = `${hasTls ? 'SSL' : 'PLAINTEXT'}://127.0.0.1:${port}`
  const listeners = otherListener ? `${own},${otherListener}` : own
  return { listeners, ...(hasTls && tlsSettings) }
}

type Command = [command: string, args: string[]]

/** The process of one node, which can end and start again. */
export class BrokerNode {
  readonly place: Place
  readonly #command: Command
  #process: Launched | undefined

  constructor(place: Place, command: Command) {
    this.place = place
    this.#command = command
  }

  get pid(): number {
    return this.#process?.pid ?? 0
  }

  /** Starts the process. The promise rejects when it ends, and nobody needs to wait for that. */
  launch(): Promise<never> {
    const { logFile } = this.place
    this.#process = launch(...this.#command, logFile)
    const ended = this.#process.ended.then(code => {
      throw new Error(`the broker of ${logFile} ended with ${code}:\n${lastLines(logFile)}`)
    })
    ended.catch(() => {})
    return ended
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    this.#process?.kill(signal)
    await this.#process?.ended
    this.#process = undefined
  }
}

/** The ports and files of one node. */
interface Place {
  id: number
  port: number
  controllerPort: number
  dataFolder: string
  logFile: string
}

export interface Broker extends Target {
  readonly kind: Recipe['kind']
  readonly folder: string
  readonly nodes: readonly BrokerNode[]
  /**
   * Starts the broker. Returns the time in milliseconds until the broker has acknowledged a record in every
   * partition of a topic. `probe` describes this topic.
   */
  start(probe?: Shape): Promise<number>
  /** Creates a topic if it is missing, and writes a record to each partition. */
  createTopic(topic: string, partitions?: number): Promise<void>
  /** Deletes a topic, and waits until its files are gone. That takes `log.segment.delete.delay.ms`. */
  deleteTopic(topic: string): Promise<void>
  stop(): Promise<void>
  kill(): Promise<void>
  remove(): Promise<void>
}

const patienceSeconds = 150

export async function prepareBroker(name: string, recipe: Recipe, parent: string): Promise<Broker> {
  const folder = join(parent, name)
  const nodes = await prepareNodes(folder, recipe)
  const end = async (signal: NodeJS.Signals) => void (await Promise.all(nodes.map(one => one.end(signal))))
  const ready = (probe: Shape) =>
    load('ready', broker, { seconds: patienceSeconds, bytes: 100, replicas: nodes.length, ...probe })
  const broker: Broker = {
    kind: recipe.kind,
    folder,
    nodes,
    address: `127.0.0.1:${nodes[0]!.place.port}`,
    authority: recipe.hasTls ? authority : undefined,
    get pids() {
      return nodes.map(({ pid }) => pid)
    },
    async start(probe = { topic: 'ready' }) {
      const probing = ready(probe)
      probing.catch(() => {}) // prevents an unhandled rejection before the promise is awaited below
      await sleep(100) // the probe must already be trying to connect when the broker starts
      const startedAt = Date.now()
      const { readyAtUnixMs } = await Promise.race([probing, ...nodes.map(one => one.launch())])
      return readyAtUnixMs - startedAt
    },
    createTopic: async (topic, partitions = 1) => void (await ready({ topic, partitions })),
    async deleteTopic(topic) {
      await load('delete', broker, { topic })
      for (const { place } of nodes) {
        const isGone = async () => !(await readdir(place.dataFolder)).some(one => one.startsWith(`${topic}-`))
        await until(`the files of ${topic} to be deleted`, isGone, patienceSeconds * 1_000)
      }
    },
    stop: () => end('SIGTERM'),
    kill: () => end('SIGKILL'),
    async remove() {
      await end('SIGKILL')
      await rm(folder, { recursive: true, force: true })
    },
  }
  return broker
}

async function prepareNodes(folder: string, recipe: Recipe): Promise<BrokerNode[]> {
  const { kind, nodes = 1 } = recipe
  await rm(folder, { recursive: true, force: true })
  await mkdir(folder, { recursive: true })
  const places: Place[] = []
  for (let id = 1; id <= nodes; id++) {
    const suffix = nodes === 1 ? '' : `-${id}`
    const files = { dataFolder: join(folder, `data${suffix}`), logFile: join(folder, `broker${suffix}.log`) }
    places.push({ id, port: await freePort(), controllerPort: await freePort(), ...files })
  }
  const commandOf = kind === 'kafka' ? kafka : loggerhead
  return Promise.all(places.map(async place => new BrokerNode(place, await commandOf(place, places, recipe))))
}

/** An arbitrary cluster id: 16 bytes in base64url. */
const clusterId = 'loggerheadBenchmarksAA'

/** Returns the settings of a node that is both broker and controller. */
function quorumSettings(place: Place, places: readonly Place[], recipe: Recipe): Settings {
  const own = listenerSettings(place.port, recipe)
  return {
    ...own,
    listeners: `${own.listeners},CONTROLLER://127.0.0.1:${place.controllerPort}`,
    'node.id': `${place.id}`,
    'process.roles': 'broker,controller',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': places
      .map(({ id, controllerPort }) => `${id}@127.0.0.1:${controllerPort}`)
      .join(','),
    'min.insync.replicas': `${Math.floor(places.length / 2) + 1}`,
  }
}

async function loggerhead(place: Place, places: readonly Place[], recipe: Recipe): Promise<Command> {
  const settings = {
    ...(places.length === 1
      ? listenerSettings(place.port, recipe)
      : { ...quorumSettings(place, places, recipe), 'loggerhead.cluster.secret': 'a secret for benchmarks' }),
    'loggerhead.http.port': '0',
    'loggerhead.kv.listeners': 'http://localhost:0',
    'loggerhead.schemas.listeners': 'http://localhost:0',
    ...recipe.settings,
    ...recipe.settingsOf?.(place.id),
  }
  const set = Object.entries(settings).flatMap(([name, value]) => ['--set', `${name}=${value}`])
  const command = [commandIn(dirname(dirname(place.dataFolder))), 'start', '--data', place.dataFolder]
  const nodeFlags = [...(recipe.nodeFlags ?? []), ...(recipe.nodeFlagsOf?.(place.id) ?? [])]
  return [node, [...nodeFlags, ...command, ...(recipe.flags ?? []), ...set]]
}

async function kafka(place: Place, places: readonly Place[], recipe: Recipe): Promise<Command> {
  await ensureKafka()
  const properties: Settings = {
    ...quorumSettings(place, places, recipe),
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
    ...(recipe.hasTls && { 'security.inter.broker.protocol': 'SSL' }),
    'log.dirs': place.dataFolder,
    // A cluster of one broker needs these values.
    ...(places.length === 1 && {
      'offsets.topic.replication.factor': '1',
      'transaction.state.log.replication.factor': '1',
      'transaction.state.log.min.isr': '1',
      'share.coordinator.state.topic.replication.factor': '1',
      'share.coordinator.state.topic.min.isr': '1',
    }),
    ...recipe.settings,
  }
  const file = `${place.dataFolder}.properties`
  const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}\n`)
  await writeFile(file, lines.join(''))
  const format = ['format', '--cluster-id', clusterId, '--config', file]
  await runOrThrow('java', javaArguments('tool', 'kafka.tools.StorageTool', format), { timeoutMs: 300_000 })
  return ['java', javaArguments('broker', 'kafka.Kafka', [file])]
}
