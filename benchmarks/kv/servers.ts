/**
 * Starts the servers that the benchmark of the key-value store compares: etcd, and Loggerhead from its
 * installed package. Both have their default settings, and sync every write. Their folders are on the same
 * disk.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { goProgram } from '../../test/support/harness/go.ts'
import { freePort, type Launched, lastLines, launch, run, until } from '../../test/support/harness/process.ts'
import { commandIn, node } from '../install.ts'

const etcdPrograms = fileURLToPath(new URL('../../compat-tests/etcd/go', import.meta.url))
const loadPrograms = fileURLToPath(new URL('go', import.meta.url))

/** The line of JSON that the load generator prints (go/load/main.go). */
export interface KvReport {
  requests: number
  seconds: number
  requestsPerSecond: number
  p50Ms: number
  p99Ms: number
  cpuMicroseconds: number
  residentBytes: number
  aborted: number
  attemptP99Ms: number
  longestMs: number
  smallestShare: number
  slowdown: number
  revision: number
  pauseMs: number
  loopDelayMs?: number
  lostLeases: number
}

/** Options of the load generator. */
export type LoadOptions = Readonly<Record<string, string | number>>

/** Runs the load generator. Throws if a request has failed. */
export async function generateKvLoad(server: string, mode: string, options: LoadOptions): Promise<KvReport> {
  const flags = Object.entries(options).map(([name, value]) => `-${name}=${value}`)
  const program = await goProgram('load', loadPrograms)
  const { code, stdout, stderr } = await run(program, [mode, ...flags], { timeoutMs: 900_000 })
  // The lines before the last one are warnings of etcd's client.
  const reason = stderr.trim().split('\n').at(-1) || `exit ${code}`
  if (code !== 0) throw new Error(`${server}, ${mode}: ${reason}`)
  return JSON.parse(stdout) as KvReport
}

export class KvServers {
  readonly name: string
  readonly #folder: string
  readonly #endpoints: readonly string[]
  readonly #processes: readonly Launched[]

  constructor(name: string, folder: string, ports: readonly number[], processes: readonly Launched[]) {
    this.name = name
    this.#folder = folder
    this.#endpoints = ports.map(port => `127.0.0.1:${port}`)
    this.#processes = processes
  }

  load(mode: string, options: LoadOptions): Promise<KvReport> {
    const all = {
      endpoints: this.#endpoints.join(','),
      pids: this.#processes.map(({ pid }) => pid).join(','),
      ...options,
    }
    return generateKvLoad(this.name, mode, all)
  }

  /** Resolves when the servers take writes. */
  async whenReady(logFile: string): Promise<void> {
    const one = { clients: this.#endpoints.length, keys: 1, seconds: 0.01 }
    await until(`${this.name}\n${lastLines(logFile)}`, () =>
      this.load('put', one).then(
        () => true,
        () => false,
      ),
    )
  }

  /** Ends the servers, also if they hang, and removes their data. */
  async remove(): Promise<void> {
    const signal = (name: NodeJS.Signals) => {
      for (const one of this.#processes) one.kill(name)
    }
    signal('SIGTERM')
    const timer = setTimeout(signal, 30_000, 'SIGKILL')
    await Promise.all(this.#processes.map(({ ended }) => ended))
    clearTimeout(timer)
    await rm(this.#folder, { recursive: true, force: true })
  }
}

export async function startEtcd(parent: string, nodes: number): Promise<KvServers> {
  const program = await goProgram('etcd', etcdPrograms)
  const folder = await mkdtemp(join(parent, 'etcd-'))
  const logFile = join(folder, 'etcd.log')
  const members: { name: string; port: number; peerUrl: string }[] = []
  for (let i = 1; i <= nodes; i++) {
    const peerUrl = `http://127.0.0.1:${await freePort()}`
    members.push({ name: `node-${i}`, port: await freePort(), peerUrl })
  }
  const processes = members.map(({ name, port, peerUrl }) => {
    const clientUrl = `http://127.0.0.1:${port}`
    const options = {
      name,
      'data-dir': join(folder, name),
      'listen-client-urls': clientUrl,
      'advertise-client-urls': clientUrl,
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': members.map(one => `${one.name}=${one.peerUrl}`).join(','),
      'log-level': 'error',
    }
    const flags = Object.entries(options).map(([option, value]) => `--${option}=${value}`)
    return launch(program, flags, logFile)
  })
  const ports = members.map(({ port }) => port)
  const servers = new KvServers('etcd', folder, ports, processes)
  await servers.whenReady(logFile)
  return servers
}

/** The package must be installed in `parent`. */
export async function startLoggerhead(
  parent: string,
  nodes: number,
  name = 'Loggerhead',
): Promise<KvServers> {
  const folder = await mkdtemp(join(parent, 'loggerhead-'))
  const logFile = join(folder, 'loggerhead.log')
  const port = await freePort()
  const settings = {
    listeners: `PLAINTEXT://127.0.0.1:${await freePort()}`,
    'loggerhead.http.port': '0',
    'loggerhead.schemas.listeners': '',
    'loggerhead.kv.listeners': `http://127.0.0.1:${port}`,
  }
  const command = commandIn(parent)
  const flags = Object.entries(settings).flatMap(([setting, value]) => ['--set', `${setting}=${value}`])
  if (nodes > 1) flags.push('--nodes', `${nodes}`, '--port', '0')
  const launched = launch(node, [command, 'start', '--data', join(folder, 'data'), ...flags], logFile)
  // The nodes of a local cluster have consecutive ports.
  const ports = Array.from({ length: nodes }, (_, index) => port + index)
  const servers = new KvServers(name, folder, ports, [launched])
  await servers.whenReady(logFile)
  return servers
}
