/** One run of one of Kafka's tools: its options, its output, and its calls of our commands. */
import type { KafkaClient } from '../../client/kafka-client.ts'
import { type ErrorName, KafkaError } from '../../protocol/errors.ts'
import { type ClusterFlags, withClient } from '../connect/cluster-flags.ts'
import { UsageError } from '../failure.ts'
import { columnWidth } from '../output/table.ts'
import { settingsFor } from '../profiles/chosen-profile.ts'
import { parsePair } from '../repeated.ts'
import type { Terminal } from '../terminal.ts'

/** The options and arguments of a tool's command line. */
export interface ToolInput {
  /** The values of each option that was given. An option without a value has an empty text. */
  readonly values: ReadonlyMap<string, readonly string[]>
  readonly args: readonly string[]
}

/** Runs a `loggerhead` command, and reports its errors and its exit code to the terminal. */
export type RunCommand = (args: readonly string[], terminal: Terminal) => Promise<void>

/** Thrown if a command has failed, and has said why. */
export class ReportedFailure extends Error {
  override name = 'ReportedFailure'
}

/** How long Kafka's tools wait for a broker. Scripts rely on it to wait until one has started. */
const TIMEOUT_SECONDS = '60'

export class ToolRun {
  readonly terminal: Terminal
  readonly args: readonly string[]
  readonly #name: string
  readonly #values: ToolInput['values']
  readonly #run: RunCommand

  constructor(name: string, { values, args }: ToolInput, terminal: Terminal, run: RunCommand) {
    this.terminal = terminal
    this.args = args
    this.#name = name
    this.#values = values
    this.#run = run
  }

  has(flag: string): boolean {
    return this.#values.has(flag)
  }

  all(flag: string): readonly string[] {
    return this.#values.get(flag) ?? []
  }

  /** Returns the value of an option that must not be repeated. */
  find(flag: string): string | undefined {
    const [value, second] = this.all(flag)
    return second === undefined ? value : this.refuse(`takes ${flag} only once`)
  }

  require(flag: string): string {
    return this.find(flag) ?? this.refuse(`requires ${flag}`)
  }

  /** Returns the values of an option as `name=value`. Throws for a name that is not in `supported`. */
  properties(flag: string, supported: readonly string[]): Map<string, string> {
    const properties = new Map(this.all(flag).map(pair => parsePair(pair, flag)))
    const other = properties.keys().find(name => !supported.includes(name))
    if (other !== undefined)
      this.refuse(`does not support ${flag} ${other} here, only ${supported.join(', ')}`)
    return properties
  }

  /** Returns an option of ours with each value of an option of the tool. */
  forward(flag: string, ours = flag): string[] {
    return this.all(flag).map(value => `${ours}=${value}`)
  }

  refuse(problem: string): never {
    throw new UsageError(`${this.#name} ${problem}`)
  }

  async print(...lines: readonly string[]): Promise<void> {
    for (const line of lines) await this.terminal.write(`${line}\n`)
  }

  /** Prints a table as Kafka's tools do: after an empty line, aligned to the left, with `-` for no value. */
  async printTable(headings: string, rows: readonly (readonly (string | number | null)[])[]): Promise<void> {
    const table = [headings.split(','), ...rows.map(row => row.map(cell => String(cell ?? '') || '-'))]
    const widths = table[0]!.map((_, at) => Math.max(15, columnWidth(table.map(row => row[at]!))))
    await this.print('')
    for (const row of table)
      await this.print(
        row
          .map((cell, at) => cell.padEnd(widths[at]!))
          .join(' ')
          .trimEnd(),
      )
  }

  /** Returns a setting of the client, from `--command-config` or `--command-property`. */
  async clientSetting(name: string): Promise<string | undefined> {
    return (await settingsFor(this.#connection(), this.terminal)).text(name)
  }

  withClient<T>(use: (client: KafkaClient) => Promise<T>, more: ClusterFlags = {}): Promise<T> {
    return withClient({ terminal: this.terminal, options: { ...this.#connection(), ...more } }, use)
  }

  /**
   * Runs one of our commands with `--json`, and returns its result. `words` are the command with its options.
   * Throws the first error in the result as a `KafkaError`.
   */
  async json<T>(
    words: readonly string[],
    args: readonly string[] = [],
    input?: Terminal['input'],
  ): Promise<T> {
    let output = ''
    const write = (result: string | Buffer) => {
      output += result
      return undefined
    }
    const isDone = await this.#call([...words, '--json'], args, { write, input })
    const result = output === '' ? undefined : JSON.parse(output)
    const failed: { error: ErrorName; message: string } | undefined = [result].flat().find(row => row?.error)
    if (failed) throw new KafkaError(failed.error, failed.message)
    if (!isDone) throw new ReportedFailure()
    return result
  }

  /** Runs one of our commands, and discards what it prints. */
  async silently(words: readonly string[], args: readonly string[], input: Terminal['input']): Promise<void> {
    if (!(await this.#call(words, args, { write: () => undefined, input }))) throw new ReportedFailure()
  }

  /** Returns whether the command has succeeded. */
  async #call(
    words: readonly string[],
    args: readonly string[],
    { write, input }: { write: Terminal['write']; input: Terminal['input'] | undefined },
  ): Promise<boolean> {
    const { brokers, timeout } = this.#connection()
    const connection = [
      ...[`--brokers=${brokers}`, `--timeout=${timeout}`, ...this.forward('--command-config')],
      // Our commands give hints for some properties that the tool has already translated.
      ...this.all('--command-property').map(pair => `-X${pair}`),
    ]
    let isDone = true
    const terminal = terminalWith(this.terminal, {
      write,
      showsResults: false,
      exit: code => {
        isDone = code === 0
      },
      ...(input && { input, inputBytes: undefined, isTyped: false, progress() {} }),
    })
    await this.#run([...words, ...connection, '--', ...args], terminal)
    return isDone
  }

  #connection(): ClusterFlags {
    const commandConfig = this.find('--command-config')
    return {
      // Kafka's clients ignore the name of a listener in front of an address.
      brokers: this.require('--bootstrap-server').replaceAll(/[\w.-]+:\/\//g, ''),
      timeout: TIMEOUT_SECONDS,
      property: this.all('--command-property'),
      ...(commandConfig !== undefined && { commandConfig }),
    }
  }
}

/** Parses a property as Kafka's tools do: all texts but `true` are false. */
export function isTrue(text: string | undefined): boolean {
  return text?.trim().toLowerCase() === 'true'
}

/** Returns a terminal with some other parts. A copy would open standard input, which has a getter. */
export function terminalWith(terminal: Terminal, parts: Partial<Terminal>): Terminal {
  return Object.create(terminal, Object.getOwnPropertyDescriptors(parts))
}
