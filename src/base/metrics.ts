/**
 * Registers the metrics of a broker, and writes them in the text format of Prometheus. Each broker has its
 * own registry.
 *
 * Hot path: counting costs almost nothing. A component counts in ordinary number fields, and the registry
 * reads them only when somebody requests the metrics. A histogram is an array of counts. The library that
 * writes the text is loaded when the metrics are first requested. Loading it earlier would slow down the
 * start of the broker.
 *
 * The size of the text is limited. It contains at most `samplesMax` samples of each metric. `leftOut`
 * contains the number of samples that were left out. The text is written in slices, and the event loop can do
 * other work after each slice. Requests that arrive while the text is being written receive the same text.
 */
import type { Metric, Registry } from '@prometheus-io/client'

export type MetricLabels = Readonly<Record<string, string>>

export interface MetricSample {
  labels: MetricLabels
  value: number
}

/**
 * Returns the current value of a metric: one number, or one number for each set of labels. Called each time
 * the metrics are requested.
 */
export type MetricReader = () => number | Iterable<MetricSample>

/** The names of the fields of `T` that a metric can report. */
export type MetricField<T> = {
  [K in keyof T]-?: T[K] extends number | boolean | undefined ? K : never
}[keyof T]

/** Returns one sample for each entry, with the entry's key as the value of `label`. */
export function samplesBy(label: string, entries: Iterable<readonly [string, number]>): MetricSample[] {
  return Array.from(entries, ([key, value]) => ({ labels: { [label]: key }, value }))
}

/** A metric whose name is known only when the metrics are requested. */
export interface MetricFamily {
  name: string
  kind: 'counter' | 'gauge'
  help: string
  samples: Iterable<MetricSample>
}

/**
 * The interface for registering metrics. Names follow Prometheus' conventions: the unit comes last, and
 * totals end in `_total`.
 */
export interface Metrics {
  /** Registers a metric whose value never decreases while the broker runs. */
  counter(name: string, help: string, read: MetricReader): void
  /** Registers a metric whose value can increase and decrease. */
  gauge(name: string, help: string, read: MetricReader): void
  histogram(
    name: string,
    help: string,
    read: () => Iterable<{ labels: MetricLabels; histogram: Histogram }>,
  ): void
  families(read: () => Iterable<MetricFamily>): void
  /**
   * Calls `prepare` each time before the metrics are read, so that several metrics can describe the same
   * moment.
   */
  beforeReading(prepare: () => void | Promise<void>): void
}

/** The upper bounds of the buckets for durations, in seconds. */
export const SECONDS_BOUNDS = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30,
]

/** Counts observed values in buckets. Each bucket has an upper bound. */
export class Histogram {
  readonly bounds: readonly number[]
  /** Number of values in each bucket. The last bucket counts the values above all bounds. */
  readonly counts: number[]
  sum = 0

  constructor(bounds: readonly number[]) {
    this.bounds = bounds
    this.counts = new Array(bounds.length + 1).fill(0)
  }

  get count(): number {
    return this.counts.reduce((sum, count) => sum + count, 0)
  }

  observe(value: number): void {
    let bucket = 0
    while (bucket < this.bounds.length && value > this.bounds[bucket]!) bucket++
    this.counts[bucket]!++
    this.sum += value
  }

  /**
   * Estimates a quantile. For example, with a share of 0.9 the result is the value that 90 % of the
   * observations do not exceed. Assumes that the values in each bucket are distributed evenly.
   */
  quantile(share: number): number {
    const { count } = this
    if (count === 0) return 0
    let missing = share * count
    let lower = 0
    for (const [bucket, upper] of this.bounds.entries()) {
      const inBucket = this.counts[bucket]!
      if (inBucket > 0 && missing <= inBucket) return lower + ((upper - lower) * missing) / inBucket
      missing -= inBucket
      lower = upper
    }
    return lower
  }
}

/**
 * Number of samples in a slice of the metrics text. Writing a slice takes about one millisecond. After each
 * slice, the event loop can do other work.
 */
const SLICE_SAMPLES = 500

type Kind = 'counter' | 'gauge' | 'histogram'

interface Value {
  labels: MetricLabels
  value: number
  metricName?: string
}

interface Entry {
  name: string
  kind: Kind
  help: string
  read: () => Value[]
}

export interface MetricRegistryOptions {
  /** Largest number of samples that are written for each metric. */
  samplesMax?: number
  /**
   * Called after each slice of the metrics text. The next slice is written after the returned promise has
   * resolved, so the event loop can do other work between two slices.
   */
  pause?: () => Promise<void>
}

export class MetricRegistry implements Metrics {
  readonly #samplesMax: number
  readonly #pause: () => Promise<void>
  readonly #entries = new Map<string, Entry>()
  readonly #families: (() => Iterable<MetricFamily>)[] = []
  readonly #prepare: (() => void | Promise<void>)[] = []
  #deferred: (() => Promise<() => void>) | undefined
  #writing: Promise<string> | undefined
  /** Number of samples of each metric that are missing in the latest metrics text because of `samplesMax`. */
  leftOut: ReadonlyMap<string, number> = new Map()

  constructor({ samplesMax = Number.POSITIVE_INFINITY, pause = async () => {} }: MetricRegistryOptions = {}) {
    this.#samplesMax = samplesMax
    this.#pause = pause
  }

  counter(name: string, help: string, read: MetricReader): void {
    this.#add({ name, kind: 'counter', help, read: () => samplesOf(read()) })
  }

  gauge(name: string, help: string, read: MetricReader): void {
    this.#add({ name, kind: 'gauge', help, read: () => samplesOf(read()) })
  }

  histogram(
    name: string,
    help: string,
    read: () => Iterable<{ labels: MetricLabels; histogram: Histogram }>,
  ): void {
    const values = () => [...read()].flatMap(({ labels, histogram }) => bucketsOf(name, labels, histogram))
    this.#add({ name, kind: 'histogram', help, read: values })
  }

  families(read: () => Iterable<MetricFamily>): void {
    this.#families.push(read)
  }

  beforeReading(prepare: () => void | Promise<void>): void {
    this.#prepare.push(prepare)
  }

  /** Lets the first reading call `load`, and then its result, which registers the metrics that come first. */
  defer(load: () => Promise<() => void>): void {
    this.#deferred = load
  }

  /** Returns all metrics in the text format of Prometheus. */
  text(): Promise<string> {
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined
    })
    return this.#writing
  }

  async #write(): Promise<string> {
    const Registry = await loadRegistry()
    if (this.#deferred) this.#registerFirst(await this.#deferred())
    for (const prepare of this.#prepare) await prepare()
    const leftOut = new Map<string, number>()
    const parts: string[] = []
    for (const entry of this.#all()) {
      const values = this.#bounded(entry, leftOut)
      let from = 0
      do {
        const text = await textOf(new Registry(), entry, values.slice(from, from + SLICE_SAMPLES))
        // Metrics are separated by a blank line. Only the first slice of a metric begins with the lines for
        // help and type.
        if (parts.length > 0 && from === 0) parts.push('\n')
        parts.push(from === 0 ? text : withoutHead(text))
        from += SLICE_SAMPLES
        await this.#pause()
      } while (from < values.length)
    }
    this.leftOut = leftOut
    return parts.join('')
  }

  #registerFirst(register: () => void): void {
    const later = [...this.#entries.values()]
    this.#deferred = undefined
    this.#entries.clear()
    register()
    for (const entry of later) this.#add(entry)
  }

  *#all(): Iterable<Entry> {
    yield* this.#entries.values()
    for (const read of this.#families) {
      for (const { samples, ...family } of [...read()]) {
        if (!this.#entries.has(family.name)) yield { ...family, read: () => [...samples] }
      }
    }
  }

  #bounded({ name, read }: Entry, leftOut: Map<string, number>): Value[] {
    const values = read()
    if (values.length <= this.#samplesMax) return values
    leftOut.set(name, values.length - this.#samplesMax)
    return values.slice(0, this.#samplesMax)
  }

  #add(entry: Entry): void {
    if (this.#entries.has(entry.name)) throw new Error(`the metric ${entry.name} is already registered`)
    this.#entries.set(entry.name, entry)
  }
}

/**
 * Loads only the library's three files that write the text. Its index loads a hundred files, which blocks
 * the event loop for about 80 ms, and takes 14 MB.
 */
async function loadRegistry(): Promise<typeof Registry> {
  // @ts-expect-error: the library has types only for its index
  return (await import('@prometheus-io/client/lib/registry.js')).default
}

function textOf(registry: Registry, { name, kind, help }: Entry, values: Value[]): Promise<string> {
  // The library's registry reads only these properties when it writes the text.
  const metric = { name, get: async () => ({ name, help, type: kind, aggregator: 'sum', values }) }
  registry.registerMetric(metric as unknown as Metric)
  return registry.metrics()
}

function withoutHead(text: string): string {
  return text.slice(text.indexOf('\n', text.indexOf('\n') + 1) + 1)
}

function samplesOf(reading: number | Iterable<MetricSample>): Value[] {
  return typeof reading === 'number' ? [{ labels: {}, value: reading }] : [...reading]
}

/**
 * Returns the samples of a histogram. In the format of Prometheus, the count of a bucket includes the counts
 * of all lower buckets.
 */
function bucketsOf(name: string, labels: MetricLabels, { bounds, counts, sum }: Histogram): Value[] {
  let total = 0
  const buckets = counts.map((count, i) => {
    total += count
    const le = i < bounds.length ? String(bounds[i]) : '+Inf'
    return { metricName: `${name}_bucket`, labels: { ...labels, le }, value: total }
  })
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: sum },
    { metricName: `${name}_count`, labels, value: total },
  ]
}
