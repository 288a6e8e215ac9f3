/**
 * Runs a broker, and provides what an operator sees of it: log lines, metrics, the exit code, and the result
 * of `loggerhead check`.
 */
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { type BrokerProcess, createBroker } from '../support/harness/broker.ts'
import { freePort, lastLines, run } from '../support/harness/process.ts'

const command = fileURLToPath(new URL('../../bin/loggerhead.js', import.meta.url))

export interface LogLine {
  level: number | string
  event?: string
  msg?: string
  [field: string]: unknown
}

export interface ObservedOptions {
  folder: string
  settings: Record<string, string>
  /** The log directories. By default, there is a single one, in `folder`. */
  roots?: readonly string[]
  logFile?: string | undefined
  env?: Record<string, string>
}

export class ObservedBroker {
  readonly process: BrokerProcess
  readonly #httpPort: number
  readonly #roots: readonly string[]

  private constructor(process: BrokerProcess, httpPort: number, roots: readonly string[]) {
    this.process = process
    this.#httpPort = httpPort
    this.#roots = roots
  }

  static async create({ folder, settings, roots, logFile, env }: ObservedOptions): Promise<ObservedBroker> {
    const httpPort = await freePort()
    const directories: Record<string, string> = roots ? { 'log.dirs': roots.join(',') } : {}
    const all = { 'loggerhead.http.port': `${httpPort}`, ...directories, ...settings }
    const process = await createBroker('loggerhead', {
      folder,
      settings: all,
      ...(logFile && { logFile }),
      ...(env && { env }),
    })
    return new ObservedBroker(process, httpPort, roots ?? [process.logFolder])
  }

  /** Returns all log lines with this event, including those from before a restart. */
  async lines(event: string): Promise<LogLine[]> {
    const text = await readFile(this.process.logFile, 'utf8')
    return text
      .split('\n')
      .filter(line => line.startsWith('{'))
      .map(line => JSON.parse(line) as LogLine)
      .filter(line => line.event === event)
  }

  /** Returns the last lines of the broker's log, which are shown if a check fails. */
  async lastLines(): Promise<string[]> {
    return lastLines(this.process.logFile, 5).split('\n')
  }

  /** Returns the sum of a metric over all its labels. */
  async metric(name: string): Promise<number> {
    const response = await fetch(`http://127.0.0.1:${this.#httpPort}/metrics`)
    const lines = (await response.text()).split('\n').filter(line => line.startsWith(name))
    const values = lines
      .filter(line => ' {'.includes(line[name.length]!))
      .map(line => Number(line.split(' ').at(-1)))
    if (values.length === 0) throw new Error(`there is no metric ${name}`)
    return values.reduce((sum, value) => sum + value, 0)
  }

  /** Returns what `loggerhead check` finds in the folders of the stopped broker. */
  async check(): Promise<string[]> {
    const problems: string[] = []
    for (const root of this.#roots) {
      const { code, stdout, stderr } = await run(process.execPath, [command, 'check', root])
      if (code !== 0) problems.push(`check of ${root}: exit ${code}: ${stdout}${stderr}`)
    }
    return problems
  }
}
