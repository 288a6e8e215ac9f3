/**
 * Runs Prometheus with the configuration and the alert rules of `docker/monitoring`. Only the addresses of
 * the brokers differ. Unless a test has time, all durations are shorter too.
 */
import { spawnSync } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parse, stringify } from 'yaml'
import { freePort, type Launched, lastLines, launch, until } from '../../test/support/harness/process.ts'

export const monitoring = fileURLToPath(new URL('../../docker/monitoring', import.meta.url))

/** Reason why Prometheus cannot run on this machine. Undefined if it can run. */
export const prometheusMissing =
  spawnSync('prometheus', ['--version']).status === 0 ? undefined : 'prometheus is missing'

/** One line of a graph. */
export interface Series {
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

interface Answer {
  data: { result: { metric: Record<string, string>; value: [time: number, value: string] }[] }
}

/** The targets by the name of their job. */
type Jobs = Readonly<Record<string, readonly string[]>>

/** The seconds that a minute of the rules takes in a fast test. */
const MINUTE_SECONDS = 3
/** The thresholds of the rules that are ages in seconds. */
const AGES = /(_seconds(?:\{[^}]*\}|\))? >=? )\d+/g

function scaledDown(rules: string): string {
  return rules
    .replace(/for: \d+m/g, 'for: 2s')
    .replace(/(\[|offset )(\d+)m/g, (_, before, minutes) => `${before}${(+minutes + 1) * MINUTE_SECONDS}s`)
    .replace(AGES, (_, before) => `${before}15`)
}

export class Prometheus {
  readonly #address: string
  readonly #folder: string
  readonly #process: Launched

  private constructor(address: string, folder: string, process: Launched) {
    this.#address = address
    this.#folder = folder
    this.#process = process
  }

  /** Starts Prometheus. `jobs` has the addresses of the brokers of each cluster. */
  static async start(jobs: Jobs, { isFast }: { isFast: boolean }): Promise<Prometheus> {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-prometheus-'))
    const config = parse(await readFile(join(monitoring, 'prometheus.yaml'), 'utf8'))
    if (isFast) config.global = { scrape_interval: `${MINUTE_SECONDS}s`, evaluation_interval: '1s' }
    config.scrape_configs = Object.entries(jobs).map(([job_name, targets]) => ({
      ...config.scrape_configs[0],
      job_name,
      static_configs: [{ targets }],
    }))
    await writeFile(join(folder, 'prometheus.yaml'), stringify(config))
    // docs/guides/monitoring.md tells users to replace the name of the job.
    const shipped = await readFile(join(monitoring, 'alerts.yaml'), 'utf8')
    const rules = shipped.replaceAll('job="loggerhead"', `job=~"${Object.keys(jobs).join('|')}"`)
    await writeFile(join(folder, 'alerts.yaml'), isFast ? scaledDown(rules) : rules)
    const address = `127.0.0.1:${await freePort()}`
    const log = join(folder, 'prometheus.log')
    const args = [
      '--config.file',
      join(folder, 'prometheus.yaml'),
      '--storage.tsdb.path',
      join(folder, 'data'),
    ]
    const process = launch('prometheus', [...args, '--web.listen-address', address], log)
    const prometheus = new Prometheus(address, folder, process)
    await until('Prometheus to answer', () => {
      if (!process.isRunning) throw new Error(`Prometheus ended\n${lastLines(log)}`)
      return fetch(`http://${address}/-/ready`).then(
        ({ ok }) => ok,
        () => false,
      )
    })
    return prometheus
  }

  /** Returns the current values of a query. Values that are not a number are left out, as in a graph. */
  async query(query: string): Promise<Series[]> {
    const body = new URLSearchParams({ query })
    const answer = await fetch(`http://${this.#address}/api/v1/query`, { method: 'POST', body })
    if (!answer.ok) throw new Error(`${query}: ${await answer.text()}`)
    const { data } = (await answer.json()) as Answer
    return data.result
      .map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }))
      .filter(({ value }) => !Number.isNaN(value))
  }

  /** Returns the names of the alerts that fire. */
  alerts(job = 'loggerhead'): Promise<string[]> {
    return this.#namesOf(`ALERTS{alertstate="firing",job="${job}"}`)
  }

  /** Returns the names of the alerts that have been pending or firing at any time since `sinceMs`. */
  alertsSince(sinceMs: number, job = 'loggerhead'): Promise<string[]> {
    return this.#namesOf(`count_over_time(ALERTS{job="${job}"}[${Date.now() - sinceMs + 1}ms])`)
  }

  async #namesOf(query: string): Promise<string[]> {
    return [...new Set((await this.query(query)).map(({ labels }) => labels.alertname!))].toSorted()
  }

  async remove(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#process.ended
    await rm(this.#folder, { recursive: true, force: true })
  }
}
