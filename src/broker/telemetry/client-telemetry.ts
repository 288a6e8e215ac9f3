/**
 * Receives the metrics that clients push to the broker (KIP-714).
 *
 * The broker tells each client which metrics to push and at what interval. It refuses pushes that come too
 * early, and keeps the pushed values for `/metrics`.
 *
 * Each client instance has an id, which it gets from the broker with its first request. The broker forgets an
 * instance that has been silent for three of its push intervals, and for at least one minute. If there are
 * too many instances, the one that has been silent for the longest time is forgotten first.
 */
import type { Clock } from '../../base/clock.ts'
import { crc32c } from '../../base/crc32c.ts'
import type { Random } from '../../base/random.ts'
import { ConfigResourceCode, type MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { Compression, type DecompressionLimits } from '../../protocol/compression.ts'
import { Decompressor } from '../../protocol/decompressor.ts'
import { KafkaError, LimitError } from '../../protocol/errors.ts'
import type { GetTelemetrySubscriptions } from '../../protocol/messages/get-telemetry-subscriptions.ts'
import type { PushTelemetry } from '../../protocol/messages/push-telemetry.ts'
import { DecodeError } from '../../protocol/reader.ts'
import { type RequestOf, type ResponseOf, ZERO_UUID } from '../../protocol/schema.ts'
import { readMetricPoints } from '../../protocol/telemetry/otlp-metrics.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { TelemetrySeries } from './telemetry-series.ts'
import {
  ALL_METRICS,
  PUSH_INTERVAL_MS,
  parseTelemetrySubscription,
  type TelemetryClient,
  type TelemetrySubscription,
} from './telemetry-subscription.ts'

export interface ClientTelemetryOptions {
  clock: Clock
  random: Random
  metadata: MetadataImage
  telemetryBytesMax: () => number
  /** The limits for decompressing the metrics of one push. */
  decompressionLimits: DecompressionLimits
  seriesMax: number
}

type GetRequest = RequestOf<typeof GetTelemetrySubscriptions>
type GetResponse = ResponseOf<typeof GetTelemetrySubscriptions>
type PushRequest = RequestOf<typeof PushTelemetry>

/**
 * The metrics that a client must push, and how often. They combine all subscriptions that match the client.
 */
interface Wanted {
  readonly subscriptionId: number
  readonly intervalMs: number
  readonly metrics: readonly string[]
}

/** A client instance, and the subscription that it was last given. */
interface Instance {
  readonly id: string
  wanted: Wanted
  askedAt: number
  pushedAt: number
  seenAt: number
  /**
   * Whether the client has requested its subscription since its last push. If so, it may push without waiting
   * for the interval.
   */
  hasAsked: boolean
  /**
   * Whether the client may request its subscription before the interval is over. This is allowed after a push
   * with an outdated subscription or an unsupported compression type.
   */
  mayAskAgain: boolean
  isTerminating: boolean
}

export const INSTANCES_MAX = 16_384
const KEPT_INTERVALS = 3
const KEPT_MS_MIN = 60_000
const SWEEP_MS = 10_000
/** The accepted compression types, in order of preference. */
const CODECS = [Compression.zstd, Compression.lz4, Compression.gzip, Compression.snappy]
const POINT_LIMITS = { pointsMax: 2_000, attributesMax: 16 }
/** A client instance id that Kafka reserves. Kafka also reserves the id that consists of zeros. */
const RESERVED_UUID = 'AAAAAAAAAAAAAAAAAAAAAQ'

/** Keeps all client instances, and accepts or refuses their requests. */
export class ClientTelemetry {
  readonly #decompressor: Decompressor
  readonly #options: ClientTelemetryOptions
  readonly series: TelemetrySeries
  /** The client instances by id. The least recently seen one is first. */
  readonly #instances = new Map<string, Instance>()
  readonly #subscriptions = new WeakMap<ReadonlyMap<string, string>, TelemetrySubscription>()
  /**
   * The numbers of pushes that were accepted, that came too early, and that were refused for another reason.
   */
  readonly counters = { accepted: 0, throttled: 0, refused: 0 }
  #sweptAt = Number.NEGATIVE_INFINITY

  constructor(options: ClientTelemetryOptions) {
    this.#options = options
    this.#decompressor = new Decompressor(options.clock, options.decompressionLimits)
    this.series = new TelemetrySeries(options.seriesMax)
  }

  /**
   * Whether any subscription exists. If there is none, ApiVersions does not list the telemetry APIs. If it
   * listed them, librdkafka would ask for a subscription, and log an error because the subscription contains
   * no metrics.
   */
  get hasSubscriptions(): boolean {
    return [...this.#options.metadata.resourcesOf(ConfigResourceCode.CLIENT_METRICS)].length > 0
  }

  /**
   * Returns the metrics that a client must push, and how often. Throws THROTTLING_QUOTA_EXCEEDED if the
   * client asks again too early.
   */
  subscriptionsFor(
    { clientInstanceId }: GetRequest,
    client: Omit<TelemetryClient, 'client_instance_id'>,
  ): GetResponse {
    const now = this.#options.clock.mono()
    const id = clientInstanceId === ZERO_UUID ? newUuid(this.#options.random) : clientInstanceId
    const wanted = this.#wantedOf({ ...client, client_instance_id: id })
    const instance = this.#see(id, wanted, now)
    const isEarly = now - Math.max(instance.askedAt, instance.pushedAt) < instance.wanted.intervalMs
    const isNews = instance.wanted.subscriptionId !== wanted.subscriptionId
    if (isEarly && !isNews && !instance.mayAskAgain) throw this.#throttling(id)
    instance.wanted = wanted
    instance.askedAt = now
    instance.hasAsked = true
    instance.mayAskAgain = false
    return {
      errorCode: 0,
      clientInstanceId: id,
      subscriptionId: wanted.subscriptionId,
      acceptedCompressionTypes: CODECS,
      pushIntervalMs: wanted.intervalMs,
      telemetryMaxBytes: this.#options.telemetryBytesMax(),
      // If a push is lost, totals remain correct and deltas do not. So the broker requests totals.
      deltaTemporality: false,
      requestedMetrics: wanted.metrics,
    }
  }

  /** Stores the metrics of a push. Rejects if the push is refused. */
  async push(request: PushRequest, client: Omit<TelemetryClient, 'client_instance_id'>): Promise<void> {
    const { clientInstanceId: id } = request
    if (id === ZERO_UUID || id === RESERVED_UUID) {
      this.counters.refused++
      throw new KafkaError('INVALID_REQUEST', `${id} is not a valid client instance id`)
    }
    const now = this.#options.clock.mono()
    const pusher = { ...client, client_instance_id: id }
    const wanted = this.#wantedOf(pusher)
    const instance = this.#see(id, wanted, now)
    try {
      this.#requireAcceptable(request, instance, wanted, now)
      // The frame's memory is reused as soon as the handler waits.
      const metrics = Buffer.from(request.metrics)
      if (metrics.length > 0)
        await this.#decompressor.decompress(request.compressionType, metrics, bytes =>
          this.#takeIn(bytes, wanted, pusher),
        )
    } catch (error) {
      if (!(error instanceof KafkaError && error.error === 'THROTTLING_QUOTA_EXCEEDED'))
        this.counters.refused++
      throw error
    } finally {
      instance.isTerminating = request.terminating
    }
    this.counters.accepted++
  }

  get clientCount(): number {
    return this.#instances.size
  }

  /** Forgets the clients that have been silent for too long, together with their metrics. */
  forgetSilent(): void {
    this.#sweep(this.#options.clock.mono())
  }

  #requireAcceptable(request: PushRequest, instance: Instance, wanted: Wanted, now: number): void {
    const { id } = instance
    if (instance.isTerminating) {
      throw new KafkaError('INVALID_REQUEST', `client instance ${id} has already sent its last push`)
    }
    const isDue = instance.hasAsked || now - instance.pushedAt >= instance.wanted.intervalMs
    if (!isDue && !request.terminating) throw this.#throttling(id)
    if (isDue) instance.pushedAt = now
    instance.hasAsked = false
    if (request.subscriptionId !== wanted.subscriptionId) {
      instance.mayAskAgain = true
      throw new KafkaError(
        'UNKNOWN_SUBSCRIPTION_ID',
        `client instance ${id} must request its new subscription`,
      )
    }
    if (
      request.compressionType !== Compression.none &&
      !CODECS.some(codec => codec === request.compressionType)
    ) {
      instance.mayAskAgain = true
      throw new KafkaError(
        'UNSUPPORTED_COMPRESSION_TYPE',
        `${request.compressionType} is not a known compression type`,
      )
    }
    const bytesMax = this.#options.telemetryBytesMax()
    if (request.metrics.length > bytesMax) {
      throw new LimitError(
        'telemetry.max.bytes',
        'TELEMETRY_TOO_LARGE',
        `a push is limited to ${bytesMax} bytes`,
      )
    }
  }

  #takeIn(bytes: Buffer, wanted: Wanted, client: TelemetryClient): void {
    // Nothing would ever remove the series of a client that was forgotten meanwhile.
    if (!this.#instances.has(client.client_instance_id)) return
    const points = readPoints(bytes)
    const isAll = wanted.metrics.includes(ALL_METRICS)
    const asked = points.filter(({ name }) => isAll || wanted.metrics.some(prefix => name.startsWith(prefix)))
    const { client_id, client_instance_id, client_software_name, client_software_version } = client
    const labels = { client_id, client_instance_id, client_software_name, client_software_version }
    this.series.replace(client_instance_id, labels, asked)
  }

  /** Combines all subscriptions that match a client into one. */
  #wantedOf(client: TelemetryClient): Wanted {
    const metrics = new Set<string>()
    let intervalMs = PUSH_INTERVAL_MS
    const { metadata } = this.#options
    for (const name of metadata.resourcesOf(ConfigResourceCode.CLIENT_METRICS)) {
      const configs = metadata.configsOf(ConfigResourceCode.CLIENT_METRICS, name)
      const subscription = this.#subscriptions.getOrInsertComputed(configs, () =>
        parseTelemetrySubscription(configs),
      )
      if (!subscription.matches(client)) continue
      for (const metric of subscription.metrics) metrics.add(metric)
      intervalMs = Math.min(intervalMs, subscription.intervalMs)
    }
    const names = metrics.has(ALL_METRICS) ? [ALL_METRICS] : [...metrics].sort()
    const text = Buffer.from(`${names.join()} ${intervalMs} ${client.client_instance_id}`)
    return { subscriptionId: crc32c(text, 0, text.length) | 0, intervalMs, metrics: names }
  }

  /** Returns the instance with an id, and creates it if it is unknown. Marks it as the most recently seen. */
  #see(id: string, wanted: Wanted, now: number): Instance {
    this.#sweep(now)
    const instance = this.#instances.get(id) ?? {
      id,
      wanted,
      askedAt: Number.NEGATIVE_INFINITY,
      pushedAt: Number.NEGATIVE_INFINITY,
      seenAt: now,
      hasAsked: false,
      mayAskAgain: false,
      isTerminating: false,
    }
    instance.seenAt = now
    this.#instances.delete(id)
    this.#instances.set(id, instance)
    if (this.#instances.size > INSTANCES_MAX) this.#forget(this.#instances.keys().next().value!)
    return instance
  }

  #sweep(now: number): void {
    if (now - this.#sweptAt < SWEEP_MS) return
    this.#sweptAt = now
    for (const { id, seenAt, wanted } of this.#instances.values()) {
      if (now - seenAt >= Math.max(KEPT_MS_MIN, KEPT_INTERVALS * wanted.intervalMs)) this.#forget(id)
    }
  }

  #forget(id: string): void {
    this.#instances.delete(id)
    this.series.forget(id)
  }

  #throttling(id: string): KafkaError {
    this.counters.throttled++
    return new KafkaError(
      'THROTTLING_QUOTA_EXCEEDED',
      `client instance ${id} must wait until its push interval has elapsed`,
    )
  }
}

function readPoints(bytes: Buffer) {
  try {
    return readMetricPoints(bytes, POINT_LIMITS)
  } catch (error) {
    if (error instanceof DecodeError) throw new KafkaError('INVALID_RECORD', error.message)
    throw error
  }
}
