/**
 * The machine of the operator in the production guide. It also runs the application and Prometheus, so all
 * three reach the brokers over the network, by the names in their certificates.
 */
import { cpSync, readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
import { guides } from '../../test/support/harness/guides.ts'
import {
  type Launched,
  lastLines,
  launch,
  launchLines,
  runOrThrow,
  until,
} from '../../test/support/harness/process.ts'
import { root } from '../../test/support/harness/source-files.ts'
import type { Placeholders } from './page.ts'

/** The longest time for one step. */
export const PATIENCE_MS = 400_000

/** A container with `loggerhead`, Node, curl, openssl and Prometheus. */
export interface WorkstationMachine {
  /** The folder of this machine that the container sees as /work. */
  readonly folder: string
  /** Returns the program and the arguments that run a command in the container. */
  commandIn(command: readonly string[]): [string, string[]]
}

export class Workstation {
  /** The ids of the orders that the application has reported, in all its runs. */
  readonly orders = { committed: [] as number[], aborted: [] as number[], billed: [] as number[] }
  readonly #machine: WorkstationMachine
  readonly #processes: Launched[] = []
  #runs = 0

  constructor(machine: WorkstationMachine) {
    this.#machine = machine
    const copies = {
      'node_modules/kafkajs': 'node_modules/kafkajs',
      'application.mjs': 'compat-tests/production/application.mjs',
      'alerts.yaml': 'docker/monitoring/alerts.yaml',
    }
    for (const [name, source] of Object.entries(copies))
      cpSync(join(root, source), join(machine.folder, name), { recursive: true })
  }

  /** Runs a shell script, and returns its output. Rejects if one of its commands fails. */
  run(script: string): Promise<string> {
    return runOrThrow(...this.#shell(script), { timeoutMs: PATIENCE_MS })
  }

  save(name: string, text: string): Promise<void> {
    return writeFile(join(this.#machine.folder, name), text)
  }

  /** Runs the first program of the page. */
  async generateSecrets(): Promise<Placeholders> {
    await this.run(guides.find(({ name }) => name === 'production.md')!.program)
    return parseEnv(await this.run('cat secrets.env')) as Placeholders
  }

  /** Runs the application before, during and after `story`. Resolves when its group has read all it wrote. */
  async underTraffic(story: () => Promise<unknown>): Promise<void> {
    const script = `set -a; . ./secrets.env; exec node application.mjs ${++this.#runs * 1_000_000 + 1}`
    const log = join(this.#machine.folder, 'application.log')
    const application = launchLines(...this.#shell(script), log, line => {
      const [, event, id] = /^(committed|aborted|billed) (\d+)$/.exec(line) ?? []
      if (event) this.orders[event as keyof Workstation['orders']].push(Number(id))
    })
    this.#processes.push(application)
    const failed = application.ended.then(code => {
      if (code !== 0) throw new Error(`the application has ended with ${code}: ${lastLines(log)}`)
    })
    const traffic = async () => {
      await this.waitForOrders()
      await story()
      await this.waitForOrders()
      application.end()
      await application.drained
    }
    await Promise.all([traffic(), failed])
  }

  /** Waits until the application has committed twenty more orders. */
  async waitForOrders(): Promise<void> {
    const count = this.orders.committed.length + 20
    await until('more orders', () => this.orders.committed.length >= count, PATIENCE_MS / 2)
  }

  /** Starts Prometheus with the job of the page. It only scrapes more often, to keep the tests short. */
  async startPrometheus(): Promise<void> {
    const job = readFileSync(join(this.#machine.folder, 'prometheus.yaml'), 'utf8')
    await this.save('prometheus.yaml', job.replaceAll('interval: 15s', 'interval: 5s'))
    const script = 'exec prometheus --config.file=prometheus.yaml --storage.tsdb.path=metrics'
    this.#processes.push(launch(...this.#shell(script), join(this.#machine.folder, 'prometheus.log')))
    await until('Prometheus', () => this.#query('up').catch(() => undefined), 60_000, 500)
  }

  async waitForSeries(query: string): Promise<void> {
    await until(query, async () => (await this.#query(query)).length > 0, PATIENCE_MS / 2, 1_000)
  }

  /** Returns the labels of the alerts in these states, such as `firing|pending`. */
  alerts(states: string): Promise<object[]> {
    return this.#query(`ALERTS{alertstate=~"${states}"}`)
  }

  close(): void {
    for (const process of this.#processes) process.kill('SIGKILL')
  }

  async #query(query: string): Promise<object[]> {
    const response = await this.run(`curl -sSf localhost:9090/api/v1/query --data-urlencode 'query=${query}'`)
    return JSON.parse(response).data.result.map(({ metric }: { metric: object }) => metric)
  }

  #shell(script: string): [string, string[]] {
    return this.#machine.commandIn(['sh', '-ec', `cd /work; export HOME=/work\n${script}`])
  }
}
