/**
 * Runs the application of the matrix with one of the clients. Each runtime has a program in `../clients`,
 * which answers each line of JSON on its standard input with one line. `do` names the command, and `topic`
 * the session:
 *
 * - `open` connects a producer, and a consumer in a group, with `SessionOptions`.
 * - `run` sends the records that are due within `seconds` at `rate`, or as many as it can if that is 0. It
 *   answers with a `RunReport` when the group has read them all.
 * - `reread` lets a new consumer read the oldest `records` from `address`. Only franz-go has it.
 * - `close` disconnects.
 *
 * Record N has the key `customer-(N % keys)`, and the value `{"due":T,E}`. E is the next line of the corpus,
 * and T has 13 digits: the microsecond at which the record was due. A program ends at its first error.
 */
import { join } from 'node:path'
import { pythonWith } from '../../../compat-tests/support/python-packages.ts'
import { withTimeout } from '../../../src/base/clock.ts'
import { nodeClock } from '../../../src/base/node/node-clock.ts'
import { goProgram } from '../../../test/support/harness/go.ts'
import { lastLines, launchLines } from '../../../test/support/harness/process.ts'
import { node } from '../../install.ts'
import { ensureKafka, javaArguments } from '../../kafka-release.ts'
import { nodeClientPath } from '../rows/clients.ts'
import type { ApplicationLoad, ClientName } from './cells.ts'

export interface SessionOptions extends ApplicationLoad {
  address: string
  /** The path of the file with the events. */
  corpus: string
  keys: number
  /** Connects with TLS, and logs in with SASL/PLAIN. Only franz-go has it. */
  login?: { authority: string; user: string; password: string }
}

export interface RunReport {
  records: number
  /** The records that each group has read. */
  read: number
  seconds: number
  p50Ms: number
  p99Ms: number
}

type Command = { topic: string } & (
  | ({ do: 'open' } & SessionOptions)
  | { do: 'run'; seconds: number; rate: number }
  | { do: 'reread'; address: string; records: number }
  | { do: 'close' }
)

const PATIENCE_SECONDS = 120
const pathOf = (name: string) => join(import.meta.dirname, '../clients', name)

/** Installs a client if necessary, and returns the command line of its program. */
async function commandLineOf(client: ClientName): Promise<string[]> {
  switch (client) {
    case 'kafkajs':
    case 'platformatic':
      return [node, nodeClientPath('application.mjs')]
    case 'franz-go':
    case 'sarama':
      return [await goProgram('application', pathOf('go'))]
    case 'librdkafka':
    case 'kafka-python':
      return ['env', ...(await pythonWith(pathOf('requirements.txt'))), pathOf('application.py')]
    case 'java':
      await ensureKafka()
      return ['java', ...javaArguments('tool', pathOf('Application.java'), [])]
  }
}

export class Application {
  readonly client: ClientName
  /** The folder for its log and its corpus. */
  readonly folder: string
  readonly process: ReturnType<typeof launchLines>
  readonly #logFile: string
  #onLine = (_: string) => {}

  static async start(client: ClientName, folder: string): Promise<Application> {
    return new Application(client, folder, await commandLineOf(client))
  }

  private constructor(client: ClientName, folder: string, [program, ...args]: string[]) {
    this.client = client
    this.folder = folder
    this.#logFile = join(folder, `${client}.log`)
    this.process = launchLines(program!, args, this.#logFile, line => this.#onLine(line))
  }

  /** Sends a command when the one before has been answered. After a failure, the program has ended. */
  async ask<Answer>(command: Command): Promise<Answer> {
    const failure = (what: string) =>
      new Error(`${this.client} ${what} in "${command.do}" of ${command.topic}:\n${lastLines(this.#logFile)}`)
    const answer = new Promise<string>((resolve, reject) => {
      this.#onLine = resolve
      this.process.ended.then(() => reject(failure('ended'))).catch(reject)
    })
    this.process.write(`${JSON.stringify(command)}\n`)
    const timeoutMs = (PATIENCE_SECONDS + (command.do === 'run' ? command.seconds : 0)) * 1_000
    const stuck = () => failure('is stuck or misses records')
    try {
      return JSON.parse(await withTimeout(nodeClock, timeoutMs, answer, stuck, 'application'))
    } catch (error) {
      await this[Symbol.asyncDispose]()
      throw error
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.process.isRunning) this.process.kill('SIGKILL')
    await this.process.ended
  }
}
