/** Defines what `run.ts` needs from a generator of hostile requests. */
import type { BrokerOptions } from '../support/harness/broker.ts'
import type { ProbedBroker } from './probed-broker.ts'

export interface HostileRequest {
  /** The API or route, and what is hostile about the request. `--only` matches it. */
  readonly name: string
  /** Restores the state that the request needs. Called before each round, and not measured. */
  prepare?(): Promise<void>
  /**
   * Sends the request on a connection of its own. Resolves when the broker responds or closes the connection,
   * and rejects if the response shows a defect. The connection must close when `signal` is aborted.
   */
  send(signal: AbortSignal): Promise<unknown>
  /** Resolves when all copies are on their way, if they need a login first. The round is timed from then. */
  whenSent?(): Promise<void>
}

export interface HostileSuite {
  readonly name: string
  /** The size of the cluster, which only the long form starts. Default: a single broker. */
  readonly nodes?: number
  /** Whether each of its requests takes too long for the sample. */
  readonly isLongOnly?: boolean
  /** Returns the options of a node. The first has the index 0. */
  options(index: number): BrokerOptions | Promise<BrokerOptions>
  /**
   * Fills a new broker with large state, and returns the requests against it, always in the same order. They
   * should build their bytes only when they are used.
   */
  generate(broker: ProbedBroker): Promise<readonly HostileRequest[]>
}

/** Returns strings of about `bytes` bytes that are slow for careless splitting, escaping or matching. */
export function degenerateStrings(bytes: number): Record<string, string> {
  const fill = (unit: string) => unit.repeat(Math.floor((bytes - 1) / Buffer.byteLength(unit)))
  return {
    letters: `${fill('a')}!`,
    digits: `${fill('1')}!`,
    spaces: `${fill(' ')}!`,
    dots: fill('.'),
    separators: fill('a,:/='),
    brackets: fill('(['),
    repetitions: fill('(.*){99}'),
    escapes: fill('\\"\0%é'),
  }
}
