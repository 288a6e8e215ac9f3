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
import { MissingTool, type Ours, type Place, type Prepare, type Server } from './servers.ts'

export interface Options extends Place {
  readonly peers: readonly string[]
  readonly rounds: number
  readonly seconds: number
  /** The factor for sizes, numbers of keys and waiting. It is 1, except to try the rows. */
  readonly scale: number
}

/** The servers of one protocol. */
export interface Servers<S extends Server, Peer extends string> {
  loggerhead(place: Place, nodes: number, hasTurnMeter?: boolean): Promise<S & Ours>
  readonly peers: Readonly<Record<Peer, Prepare<S>>>
  /** Starts a server, and waits until it can take a load. */
  serve(server: S): Promise<unknown>
}

/** A side's name is that of a peer, or "loggerhead". */
export type Side<Peer extends string> = Peer | 'loggerhead'
export type Sides<Peer extends string, T> = Map<Side<Peer>, T>
export type Goal<Peer extends string> = Must | Partial<Record<Peer, Must>>

export function printFailure(what: string, error: unknown): void {
  const verdict = error instanceof MissingTool ? 'SKIPPED' : 'fail'
  console.log(`| ${what} | – | – | – | – | ${verdict}: ${(error as Error).message.split('\n')[0]} |`)
  if (verdict === 'fail') process.exitCode = 1
}

export const usageOf = (server: Server) => load('usage', { address: '', pids: server.pids() })

export class Bench<S extends Server, Peer extends string> implements AsyncDisposable {
  readonly options: Options
  readonly #servers: Servers<S, Peer>
  readonly #prepared = new AsyncDisposableStack()
  /** The names of the sides in the table. */
  readonly titles: Sides<Peer, string> = new Map()
  readonly #failed = new Set<Side<Peer>>()

  constructor(options: Options, servers: Servers<S, Peer>) {
    this.#servers = servers
    this.options = options
  }

  scaled = (size: number) => Math.ceil(size * this.options.scale)

  /** Returns Loggerhead, and those of the peers that the user wants. */
  sides(...wanted: Peer[]): Side<Peer>[] {
    return ['loggerhead', ...wanted.filter(name => this.options.peers.includes(name))]
  }

  async prepare(side: Side<Peer>, nodes = 1): Promise<S> {
    const { loggerhead, peers } = this.#servers
    const server: S = await (side === 'loggerhead' ? loggerhead : peers[side])(this.options, nodes)
    this.titles.set(side, server.name)
    return this.#prepared.adopt(server, server.remove)
  }

  async ours(nodes = 1, hasTurnMeter = false): Promise<S & Ours> {
    const server = await this.#servers.loggerhead(this.options, nodes, hasTurnMeter)
    await this.#servers.serve(this.#prepared.adopt(server, server.remove))
    return server
  }

  /** Starts Loggerhead and some peers. */
  async start(wanted: Peer[], nodes = 1): Promise<Sides<Peer, S>> {
    const servers: Sides<Peer, S> = new Map()
    for (const side of this.sides(...wanted))
      await this.#attempt(side, async () => {
        const server = await this.prepare(side, nodes)
        await this.#servers.serve(server)
        servers.set(side, server)
      })
    return servers
  }

  /** Does some work for each side that has not failed, and returns the samples of each. */
  async inTurn<T>(
    sides: Iterable<Side<Peer>>,
    work: (side: Side<Peer>) => Promise<T>,
    rounds = this.options.rounds,
  ) {
    const names = [...sides]
    const samples = await inTurn(names, rounds, async side => {
      await settleDisk(this.options.folder)
      return this.#attempt(side, () => work(side))
    })
    const found: Sides<Peer, T[]> = new Map(names.map((side, at) => [side, samples[at] as T[]]))
    for (const side of this.#failed) found.delete(side)
    return found
  }

  /** Warms up each side with a load that lasts some seconds, and then measures that load. */
  async warmInTurn<T>(
    servers: Sides<Peer, S>,
    work: (server: S, seconds: number, side: Side<Peer>) => Promise<T>,
  ) {
    const runFor = (seconds: number) => (side: Side<Peer>) => work(servers.get(side)!, seconds, side)
    await this.inTurn(servers.keys(), runFor(1.5 * this.options.seconds), 1)
    return this.inTurn(servers.keys(), runFor(this.options.seconds))
  }

  /** Prints one quantity, with a line for each peer. A goal is that for all peers, or names them. */
  print<T>(
    what: string,
    unit: string,
    samples: Sides<Peer, T[]>,
    of: (sample: T) => number,
    goal?: Goal<Peer>,
  ): void {
    const ours = samples.get('loggerhead')!
    if (samples.size === 1) printFinding(finding(what, unit, [ours], of))
    for (const [side, theirs] of samples) {
      if (side === 'loggerhead') continue
      const must = goal && ('of' in goal ? goal : goal[side as Peer])
      printFinding(finding(`${what}, against ${this.titles.get(side)}`, unit, [ours, theirs], of, must))
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#prepared.disposeAsync()
  }

  async #attempt<T>(side: Side<Peer>, work: () => Promise<T>): Promise<T | undefined> {
    if (this.#failed.has(side)) return undefined
    return work().catch(error => {
      if (side === 'loggerhead') throw error
      this.#failed.add(side)
      return void printFailure(side, error)
    })
  }
}
