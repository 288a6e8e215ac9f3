/**
 * Runs Prometheus with the configuration and the alert rules of `docker/monitoring`. Only the addresses of
 * the brokers differ. Unless a test has time, all durations are shorter too.
 */
import { spawnSync } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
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

export class Prometheus {
  readonly #address: string
  readonly #folder: string
  readonly #process: Launched

  private constructor(address: string, folder: string, process: Launched) {
    this.#address = address
    this.#folder = folder
    this.#process = process
  }

  /** Starts Prometheus. `targets` are the addresses of the brokers 1, 2 and 3. */
  static async start(targets: readonly string[], { isFast }: { isFast: boolean }): Promise<Prometheus> {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-prometheus-'))
    for (const name of ['prometheus.yaml', 'alerts.yaml']) {
      const text = await readFile(join(monitoring, name), 'utf8')
      const local = text.replace(/kafka-(\d):9644/g, (_, nodeId) => targets[nodeId - 1]!)
      const fast = local.replace(/interval: 5s/g, 'interval: 1s').replace(/for: \d+m/g, 'for: 2s')
      await writeFile(join(folder, name), isFast ? fast : local)
    }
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
  async alerts(): Promise<string[]> {
    const firing = await this.query('ALERTS{alertstate="firing"}')
    return [...new Set(firing.map(({ labels }) => labels.alertname!))].toSorted()
  }

  async remove(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#process.ended
    await rm(this.#folder, { recursive: true, force: true })
  }
}
