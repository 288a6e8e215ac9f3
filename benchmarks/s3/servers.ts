/**
 * Prepares the servers of S3's API that the benchmark compares, and runs the load generator against them. All
 * keep their data on the same disk. The peers run as programs, and none of their code is part of Loggerhead.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { goProgram } from '../../compat-tests/support/go.ts'
import {
  freePort,
  type Launched,
  launch,
  run,
  runOrThrow,
  until,
} from '../../compat-tests/support/process.ts'
import { pythonWith } from '../../compat-tests/support/python-packages.ts'
import { prepareSeaweed } from '../../test/support/seaweed.ts'
import { type Broker, prepareBroker } from '../brokers.ts'
import { requireProgram } from '../tiered/bench.ts'

/** Garage takes only keys of this form. */
const KEY = { access: `GK${'0'.repeat(24)}`, secret: 'ab'.repeat(32) }

export interface Server {
  readonly name: string
  /** The ports of S3's API, one for each node. */
  readonly ports: readonly number[]
  readonly key: typeof KEY
  pids(): readonly number[]
  /** Starts the processes, and does not wait until they serve. */
  launch(): Promise<void> | void
  remove(): Promise<void>
}

export interface Ours extends Server {
  readonly broker: Broker
  /** The ports of each node's metrics, and of its turn meter if it has one. */
  readonly meters: readonly { metrics: number; turns: number }[]
}

export type Prepare<S = Server> = (parent: string, nodes: number) => Promise<S>

/** The options of the load generator (go/load/main.go). */
export type Shape = Readonly<Record<string, string | number | boolean>>

/** The line of JSON that the load generator prints. */
export type Report = Record<
  'requests' | 'seconds' | 'requestsPerSecond' | 'p50Ms' | 'p99Ms' | 'longestMs' | 'endedAtUnixMs',
  number
>

export const buildGenerator = () => goProgram('load', join(import.meta.dirname, 'go'))
export const endpointsOf = (ports: readonly number[]) => ports.map(port => `127.0.0.1:${port}`).join(',')

/** Runs the load generator. Throws if a request has failed, or if the server hangs. */
export async function generate(server: Server, mode: string, shape: Shape): Promise<Report> {
  const options = { endpoints: endpointsOf(server.ports), ...server.key, seconds: 30, ...shape }
  const flags = Object.entries(options).map(([name, value]) => `-${name}=${value}`)
  const timeoutMs = (options.seconds + 45) * 1_000
  const { code, stdout, stderr } = await run(await buildGenerator(), [mode, ...flags], { timeoutMs })
  if (code !== 0) throw new Error(`${mode} on ${server.name}: ${stderr.trim().replaceAll('\n', '; ')}`)
  return JSON.parse(stdout) as Report
}

const portsFor = (nodes: number) => Array.fromAsync({ length: nodes }, freePort)

export async function loggerhead(parent: string, nodes: number, hasTurnMeter = false): Promise<Ours> {
  const [ports, metrics, turns] = [await portsFor(nodes), await portsFor(nodes), await portsFor(nodes)]
  const settingsOf = (id: number) => ({
    'loggerhead.s3.listeners': `http://127.0.0.1:${ports[id - 1]}`,
    'loggerhead.s3.access.key': KEY.access,
    'loggerhead.s3.secret.key': KEY.secret,
    'loggerhead.http.port': `${metrics[id - 1]}`,
  })
  const nodeFlagsOf = (id: number) =>
    hasTurnMeter ? ['--import', import.meta.resolve(`../kafka/turn-meter.mjs?port=${turns[id - 1]}`)] : []
  const recipe = { kind: 'loggerhead', nodes, settingsOf, nodeFlagsOf } as const
  const broker = await prepareBroker(`loggerhead-${ports[0]}`, recipe, parent)
  return {
    name: 'Loggerhead',
    ports,
    key: KEY,
    broker,
    meters: metrics.map((port, at) => ({ metrics: port, turns: turns[at]! })),
    pids: () => broker.pids,
    launch: () => broker.nodes.forEach(node => void node.launch()),
    remove: broker.remove,
  }
}

interface Programs {
  ports: number[]
  /** The command line of each node. They run in the peer's folder. */
  commands: string[][]
  key?: typeof KEY
  /** The steps that make the running programs serve. */
  configure?: () => Promise<void>
  /** Files that the programs leave outside of their folder. */
  litter?: string[]
}

const peer =
  (name: string, describe: (folder: string, nodes: number) => Promise<Programs>): Prepare =>
  async (parent, nodes) => {
    const folder = await mkdtemp(join(parent, `${name}-`))
    const { ports, commands, key = KEY, configure, litter = [] } = await describe(folder, nodes)
    const processes: Launched[] = []
    return {
      name,
      ports,
      key,
      pids: () => processes.map(({ pid }) => pid),
      async launch() {
        for (const command of commands)
          processes.push(launch('env', command, `${folder}.log`, { cwd: folder }))
        await configure?.()
      },
      async remove() {
        for (const one of processes.splice(0)) {
          one.kill('SIGKILL')
          await one.ended
        }
        await runOrThrow('rm', ['-rf', folder], { timeoutMs: 300_000 })
        for (const path of litter) await rm(path, { force: true })
      },
    }
  }

const minio = peer('MinIO', async () => {
  await requireProgram('minio', 'minio-server=2025.01.20.14.49.07')
  const port = await freePort()
  const env = [`MINIO_ROOT_USER=${KEY.access}`, `MINIO_ROOT_PASSWORD=${KEY.secret}`]
  const flags = ['--quiet', '--address', `127.0.0.1:${port}`, '--certs-dir', 'certificates']
  const offline = ['MINIO_BROWSER=off', 'MINIO_UPDATE=off']
  return { ports: [port], commands: [[...env, ...offline, 'minio', 'server', ...flags, 'data']] }
})

const seaweedfs = peer('SeaweedFS', async folder => {
  await requireProgram('weed', 'seaweedfs=4.18')
  const { args, port, credentials, sockets } = await prepareSeaweed(folder)
  const key = { access: credentials.accessKeyId, secret: credentials.secretAccessKey }
  return { ports: [port], commands: [['weed', ...args]], key, litter: sockets }
})

const moto = peer('moto', async () => {
  const python = await pythonWith(join(import.meta.dirname, 'requirements.txt'))
  const port = await freePort()
  return { ports: [port], commands: [[...python, '-m', 'moto.server', '--port', `${port}`]] }
})

const garage = peer('Garage', async (folder, nodes) => {
  await requireProgram('garage', 'garage=2.2.0')
  const [ports, links] = [await portsFor(nodes), await portsFor(nodes)]
  for (const [at, port] of ports.entries()) {
    const lines = [
      ...['metadata', 'data'].map(kind => `${kind}_dir = "${folder}/${kind}-${at}"\n${kind}_fsync = true`),
      ...['bind', 'public'].map(kind => `rpc_${kind}_addr = "127.0.0.1:${links[at]}"`),
      `rpc_secret = "${KEY.secret}"\nreplication_factor = ${nodes}\ncompression_level = "none"`,
      `[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:${port}"`,
    ]
    await writeFile(join(folder, `${at}.toml`), lines.join('\n'))
  }
  /** Repeats a command until the node is far enough for it. */
  const tell = (at: number, words: string) =>
    until(`garage ${words}`, async () => {
      const { code, stdout } = await run('garage', ['-c', `${at}.toml`, ...words.split(' ')], { cwd: folder })
      return code === 0 && stdout.trim()
    })
  const configure = async () => {
    for (const at of ports.keys()) {
      const address = await tell(at, 'node id -q')
      if (at > 0) await tell(0, `node connect ${address}`)
      await tell(0, `layout assign -z zone-${at} -c 100G ${address.split('@')[0]}`)
    }
    await tell(0, 'layout apply --version 1')
    await tell(0, `key import --yes ${KEY.access} ${KEY.secret}`)
    await tell(0, `key allow --create-bucket ${KEY.access}`)
  }
  const commands = ports.map((_, at) => ['RUST_LOG=warn', 'garage', '-c', `${at}.toml`, 'server'])
  return { ports, commands, configure }
})

export const peers = { minio, seaweedfs, garage, moto }
export type PeerName = keyof typeof peers
