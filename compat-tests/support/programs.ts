/**
 * Runs the clients in Go and Python. Each client has one program for all of its scenarios, because starting a
 * program takes longer than a scenario. The program runs once against each broker, and prints one line of
 * JSON for each scenario. Each test reads the line of its own scenario.
 */
import { expect } from 'vitest'
import type { BrokerKind, Endpoint } from '../../test/support/harness/broker.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { suite } from './scenario.ts'
import { storedCodecs } from './stored-codecs.ts'

interface Line {
  scenario: string
  answer?: unknown
  error?: string
  seconds?: number
}

/** A command and its arguments. */
export type Command = [command: string, ...args: string[]]

const timeoutMs = 300_000

export const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

/**
 * Declares a test for each scenario of a client. Two more tests check that the program has no other
 * scenarios, and that the client has compressed its batches as configured.
 */
export function programSuite(
  client: string,
  { program, scenarios, missing }: { program: Program; scenarios: readonly string[]; missing?: string },
): void {
  suite(
    client,
    scenario => {
      for (const title of scenarios)
        scenario(title, fixture => program.answerOf(fixture, title), { timeoutMs })

      scenario('has no scenario without a test', async fixture => {
        expect((await program.played(fixture)).toSorted()).toEqual(scenarios.toSorted())
      })

      scenario('writes batches with the configured compression', async fixture => {
        const stored = await storedCodecs(fixture, client, codecs)
        expect(stored).toEqual(Object.fromEntries(codecs.map(codec => [codec, [codec]])))
      })
    },
    missing,
  )
}

export class Program {
  readonly #name: string
  readonly #command: (endpoint: Endpoint) => Promise<Command>
  readonly #outputs = new Map<BrokerKind, Promise<Map<string, Line>>>()

  constructor(name: string, command: (endpoint: Endpoint) => Promise<Command>) {
    this.#name = name
    this.#command = command
  }

  async answerOf(endpoint: Endpoint, scenario: string): Promise<unknown> {
    const line = (await this.#play(endpoint)).get(scenario)
    if (!line) throw new Error(`${this.#name} did not play "${scenario}"`)
    if (process.env.COMPAT_SHOW) console.log(`${endpoint.kind}: ${line.seconds} s: ${scenario}`)
    if (line.error) throw new Error(line.error)
    return line.answer
  }

  /** Returns the titles of all scenarios that the program has run, including those that have no test. */
  async played(endpoint: Endpoint): Promise<string[]> {
    return [...(await this.#play(endpoint)).keys()]
  }

  #play(endpoint: Endpoint): Promise<Map<string, Line>> {
    const known = this.#outputs.get(endpoint.kind)
    if (known) return known
    const output = this.#command(endpoint).then(async ([command, ...args]) => {
      const stdout = await runOrThrow(command, args, { timeoutMs })
      const lines = stdout.split('\n').filter(line => line.startsWith('{'))
      return new Map(lines.map(line => JSON.parse(line) as Line).map(line => [line.scenario, line]))
    })
    this.#outputs.set(endpoint.kind, output)
    return output
  }
}

/** Titles of the scenarios that the program of every client contains. */
export const everyClients: readonly string[] = [
  'creates, describes, extends and deletes topics',
  'reports errors for invalid topics',
  'describes and alters settings',
  ...codecs.map(codec => `writes and reads records compressed with ${codec}`),
  ...['0', '1', 'all'].map(acks => `produces with acks ${acks}`),
  'keeps headers, nulls and timestamps',
  'cannot write records that are too large',
  'keeps the order of an idempotent producer',
  'copies records in transactions',
  'finds offsets by time and watermarks',
  'seeks, pauses, and reads an offset out of range',
  'reads with small fetches and with long waits',
  'commits offsets explicitly',
  'commits offsets automatically',
  'keeps the partitions of a static member during a restart',
  'fences late and unknown members',
  'lists, describes, alters and deletes groups',
  'deletes records',
]
