/**
 * Starts the servers of one row, measures them in turn, and removes them when the row ends.
 *
 * Invariant: a peer that fails gets a line in the table, and the row goes on without it.
 */
import { printFinding } from '../figure-text.ts'
import type { Must } from '../finding.ts'
import { load } from '../load.ts'
import { settleDisk } from '../machine.ts'
import { finding, inTurn } from '../rounds.ts'
import { generate, loggerhead, type Ours, type PeerName, peers, type Server, type Shape } from './servers.ts'

export interface Options {
  /** The folder with the installed package, and for all data. */
  readonly folder: string
  readonly peers: readonly string[]
  readonly rounds: number
  readonly seconds: number
  /** The factor for sizes, numbers of keys and waiting. It is 1, except to try the rows. */
  readonly scale: number
}

export type Row = (bench: Bench) => Promise<void>

/** A side's name is that of a peer, or "loggerhead". */
export type Side = PeerName | 'loggerhead'
export type Sides<T> = Map<Side, T>

export function printFailure(what: string, error: unknown): void {
  console.log(`| ${what} | – | – | – | – | fail: ${(error as Error).message.split('\n')[0]} |`)
  process.exitCode = 1
}

export const usageOf = (server: Server) => load('usage', { address: '', pids: server.pids() })

/** Runs the load generator, and adds what the server has spent. */
export async function measure(server: Server, mode: string, shape: Shape) {
  const before = await usageOf(server)
  const report = await generate(server, mode, shape)
  const { cpuSeconds, residentBytes } = await usageOf(server)
  const cpuMs = ((cpuSeconds - before.cpuSeconds) * 1_000) / report.requests
  return { ...report, cpuMs, residentMB: residentBytes / 1e6 }
}

export class Bench implements AsyncDisposable {
  readonly options: Options
  readonly #prepared = new AsyncDisposableStack()
  /** The names of the sides in the table. */
  readonly titles: Sides<string> = new Map()
  readonly #failed = new Set<Side>()

  constructor(options: Options) {
    this.options = options
  }

  scaled = (size: number) => Math.ceil(size * this.options.scale)

  /** Returns Loggerhead, and those of the peers that the user wants. */
  sides(...wanted: PeerName[]): Side[] {
    return ['loggerhead', ...wanted.filter(name => this.options.peers.includes(name))]
  }

  async prepare(side: Side, nodes = 1): Promise<Server> {
    const server = await (side === 'loggerhead' ? loggerhead : peers[side])(this.options.folder, nodes)
    this.titles.set(side, server.name)
    return this.#prepared.adopt(server, server.remove)
  }

  async ours(nodes = 1, hasTurnMeter = false): Promise<Ours> {
    const server = await loggerhead(this.options.folder, nodes, hasTurnMeter)
    return serve(this.#prepared.adopt(server, server.remove))
  }

  /** Starts Loggerhead and some peers, each with a bucket. */
  async start(wanted: PeerName[], nodes = 1): Promise<Sides<Server>> {
    const servers: Sides<Server> = new Map()
    for (const side of this.sides(...wanted))
      await this.#attempt(side, async () => servers.set(side, await serve(await this.prepare(side, nodes))))
    return servers
  }

  /** Does some work for each side that has not failed, and returns the samples of each. */
  async inTurn<T>(sides: Iterable<Side>, work: (side: Side) => Promise<T>, rounds = this.options.rounds) {
    const names = [...sides]
    const samples = await inTurn(names, rounds, async side => {
      await settleDisk(this.options.folder)
      return this.#attempt(side, () => work(side))
    })
    const found: Sides<T[]> = new Map(names.map((side, at) => [side, samples[at] as T[]]))
    for (const side of this.#failed) found.delete(side)
    return found
  }

  /** Warms up each server with a load, and then measures that load. */
  async compare(servers: Sides<Server>, mode: string, shapeOf: (side: Side) => Shape) {
    const { seconds } = this.options
    const runFor = (length: number) => (side: Side) =>
      measure(servers.get(side)!, mode, { seconds: length, ...shapeOf(side) })
    await this.inTurn(servers.keys(), runFor(1.5 * seconds), 1)
    return this.inTurn(servers.keys(), runFor(seconds))
  }

  /** Prints one quantity, with a line for each peer. A goal is that for all peers, or names them. */
  print<T>(what: string, unit: string, samples: Sides<T[]>, of: (sample: T) => number, goal?: Goal): void {
    const ours = samples.get('loggerhead')!
    if (samples.size === 1) printFinding(finding(what, unit, [ours], of))
    for (const [side, theirs] of samples) {
      if (side === 'loggerhead') continue
      const must = goal && ('of' in goal ? goal : goal[side])
      printFinding(finding(`${what}, against ${this.titles.get(side)}`, unit, [ours, theirs], of, must))
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#prepared.disposeAsync()
  }

  async #attempt<T>(side: Side, work: () => Promise<T>): Promise<T | undefined> {
    if (this.#failed.has(side)) return undefined
    return work().catch(error => {
      if (side === 'loggerhead') throw error
      this.#failed.add(side)
      return void printFailure(side, error)
    })
  }
}

export type Goal = Must | Partial<Record<PeerName, Must>>

/** Starts a server, waits until each node takes objects, and makes sure that it checks signatures. */
async function serve<S extends Server>(server: S): Promise<S> {
  await server.launch()
  await generate(server, 'ready', { endpoints: `127.0.0.1:${server.ports[0]}`, folder: 'first' })
  // SeaweedFS takes one object, and then holds all others until it has run for 15 s.
  for (const port of server.ports)
    await generate(server, 'ready', { endpoints: `127.0.0.1:${port}`, folder: 'second' })
  const forged = await generate(server, 'put', { secret: 'wrong', requests: 1 }).catch(String)
  if (!/SignatureDoesNotMatch|AccessDenied/.test(`${forged}`))
    throw new Error(`${server.name} does not refuse a wrong signature`)
  return server
}
