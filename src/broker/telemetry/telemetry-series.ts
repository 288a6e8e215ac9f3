/**
 * Keeps the metrics that clients have pushed, and returns them as series for `/metrics`. For example,
 * `org.apache.kafka.producer.record.send.total` becomes `kafka_client_producer_record_send_total`, with
 * labels that identify the client.
 *
 * Each push contains the current values of all metrics of a client, so it replaces the client's previous
 * push. Deltas are the exception: they are added to the sum of the earlier ones. The number of series is
 * limited. Series above the limit are dropped and counted.
 */
import type { MetricFamily, MetricLabels } from '../../base/metrics.ts'
import type { MetricPoint } from '../../protocol/telemetry/otlp-metrics.ts'

const KAFKA_PREFIX = 'org.apache.kafka.'
const PREFIX = 'kafka_client_'
const NAME_LENGTH_MAX = 200
const LABEL_NAME_LENGTH_MAX = 64
const LABEL_LENGTH_MAX = 255
/**
 * The average length of a name with its labels for which there is room. A single series can have ten times
 * that.
 */
const CHARACTERS_PER_SERIES = 600

interface Series {
  readonly name: string
  readonly kind: MetricPoint['kind']
  readonly labels: MetricLabels
  value: number
}

/** The series of the metrics that clients have pushed. */
export class TelemetrySeries {
  readonly max: number
  readonly #byClient = new Map<string, Map<string, Series>>()
  #characters = 0
  count = 0
  leftOutCount = 0

  constructor(max: number) {
    this.max = max
  }

  /**
   * Replaces a client's series with those of its latest push. `own` contains the labels that identify the
   * client. If an attribute of the metric has the same name as one of these labels, the label takes
   * precedence.
   */
  replace(clientInstanceId: string, own: MetricLabels, points: readonly MetricPoint[]): void {
    const before = this.#byClient.get(clientInstanceId)
    this.forget(clientInstanceId)
    const series = new Map<string, Series>()
    for (const [key, one] of before ?? []) if (one.kind === 'delta') this.#keep(series, key, one)
    for (const point of points) {
      // Charts cannot show NaN or infinite values, so these are left out.
      if (!Number.isFinite(point.value)) continue
      const name = metricName(point.name)
      const labels = { ...labelsOf(point), ...shortened(own) }
      const key = keyOf(name, labels)
      const known = series.get(key)
      if (known) known.value = point.kind === 'delta' ? known.value + point.value : point.value
      else this.#keep(series, key, { name, kind: point.kind, labels, value: point.value })
    }
    if (series.size > 0) this.#byClient.set(clientInstanceId, series)
  }

  forget(clientInstanceId: string): void {
    this.count -= this.#byClient.get(clientInstanceId)?.size ?? 0
    for (const key of this.#byClient.get(clientInstanceId)?.keys() ?? []) this.#characters -= key.length
    this.#byClient.delete(clientInstanceId)
  }

  /**
   * Returns all series, grouped by metric. If some clients push a metric as a counter and others push it as a
   * gauge, it is reported as a gauge.
   */
  families(): MetricFamily[] {
    const all = this.#byClient.values().flatMap(series => series.values())
    const byName = Map.groupBy(all, ({ name }) => name)
    return Array.from(byName, ([name, series]) => ({
      name,
      kind: series.some(({ kind }) => kind === 'gauge') ? 'gauge' : 'counter',
      help: 'Pushed by clients (KIP-714).',
      samples: series.map(({ labels, value }) => ({ labels, value })),
    }))
  }

  #keep(series: Map<string, Series>, key: string, one: Series): void {
    if (this.count >= this.max || this.#characters >= this.max * CHARACTERS_PER_SERIES) {
      this.leftOutCount++
      return
    }
    series.set(key, one)
    this.count++
    this.#characters += key.length
  }
}

function metricName(name: string): string {
  const short = name.startsWith(KAFKA_PREFIX) ? name.slice(KAFKA_PREFIX.length) : name
  return PREFIX + truncated(short, NAME_LENGTH_MAX).replaceAll(/[^a-zA-Z0-9_]/g, '_')
}

function labelsOf({ attributes }: MetricPoint): MetricLabels {
  const named = attributes.map(
    ([key, value]) => [labelName(key), truncated(value, LABEL_LENGTH_MAX)] as const,
  )
  return Object.fromEntries(named)
}

/**
 * Returns a valid label name. Prometheus reserves names that begin with two underscores, and does not allow
 * names that begin with a digit. Such names get a prefix.
 */
function labelName(key: string): string {
  const name = truncated(key, LABEL_NAME_LENGTH_MAX).replaceAll(/[^a-zA-Z0-9_]/g, '_')
  return /^(?:\d|__)/.test(name) ? `client${name}` : name
}

function shortened(labels: MetricLabels): MetricLabels {
  return Object.fromEntries(
    Object.entries(labels).map(([name, value]) => [name, truncated(value, LABEL_LENGTH_MAX)]),
  )
}

function keyOf(name: string, labels: MetricLabels): string {
  return JSON.stringify([name, Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1))])
}

/** Copies the beginning of a long text. A slice would keep all of it in memory. */
function truncated(text: string, length: number): string {
  return text.length <= length ? text : Buffer.from(text.slice(0, length)).toString()
}
