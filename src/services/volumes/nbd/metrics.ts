/** The metrics of NBD. Only the tables of commands and errors make labels, so a client cannot add series. */
import type { MetricSample, Metrics } from '../../../base/metrics.ts'
import { NbdCommand } from './protocol.ts'

const NAMES = new Map<number, string>(Object.entries(NbdCommand).map(([name, code]) => [code, name]))

export class NbdMetrics {
  connections = 0
  readonly #requests = new Map<string, MetricSample>()
  #readBytes = 0
  #writtenBytes = 0

  constructor(metrics: Metrics) {
    metrics.gauge('loggerhead_volumes_connections', 'Open NBD connections.', () => this.connections)
    const requests = 'NBD requests served by this broker.'
    metrics.counter('loggerhead_volumes_requests_total', requests, () => this.#requests.values())
    const [read, written] = [
      'Bytes that clients have read over NBD.',
      'Bytes that clients have written over NBD.',
    ]
    metrics.counter('loggerhead_volumes_sent_bytes_total', read, () => this.#readBytes)
    metrics.counter('loggerhead_volumes_received_bytes_total', written, () => this.#writtenBytes)
  }

  record(code: number, status: string, bytes: number): void {
    const operation = NAMES.get(code) ?? 'unknown'
    const key = operation + status
    if (!this.#requests.has(key)) this.#requests.set(key, { labels: { operation, status }, value: 0 })
    this.#requests.get(key)!.value++
    if (code === NbdCommand.READ) this.#readBytes += bytes
    else this.#writtenBytes += bytes
  }
}
