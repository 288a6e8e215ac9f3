/**
 * The metrics of S3's API. Only the table of operations and the statuses give labels to requests, so a client
 * cannot add series. The registry limits those of buckets.
 */
import type { HttpRequest, HttpResponse } from '../../../base/http/http.ts'
import { Histogram, SECONDS_BOUNDS } from '../../../base/metrics.ts'
import type { S3Context } from './operation.ts'

interface Counts {
  readonly statuses: Map<number, number>
  readonly histogram: Histogram
}

export class S3Metrics {
  readonly #operations = new Map<string, Counts>()
  #receivedBytes = 0
  #sentBytes = 0

  constructor({ host: { metrics }, buckets }: S3Context) {
    metrics.counter('loggerhead_s3_requests_total', 'S3 requests served by this broker.', () =>
      [...this.#operations].flatMap(([operation, { statuses }]) =>
        Array.from(statuses, ([status, value]) => ({ labels: { operation, status: `${status}` }, value })),
      ),
    )
    metrics.histogram(
      'loggerhead_s3_request_seconds',
      'Time from an S3 request to its response headers.',
      () =>
        Array.from(this.#operations, ([operation, { histogram }]) => ({ labels: { operation }, histogram })),
    )
    const received = 'Declared body size of successful S3 requests, in bytes.'
    metrics.counter('loggerhead_s3_received_bytes_total', received, () => this.#receivedBytes)
    const sent = 'Body size of S3 responses, in bytes, counted when a response starts.'
    metrics.counter('loggerhead_s3_sent_bytes_total', sent, () => this.#sentBytes)
    const sizes = (field: 'logBytes' | 'liveBytes') => () =>
      Array.from(buckets.usages(), usage => ({ labels: { bucket: usage.name }, value: usage[field] }))
    metrics.gauge(
      'loggerhead_s3_bucket_log_bytes',
      'Size of the log of a bucket on this broker.',
      sizes('logBytes'),
    )
    const live = 'Size of the live records of a bucket. The rest of its log is garbage.'
    metrics.gauge('loggerhead_s3_bucket_live_bytes', live, sizes('liveBytes'))
  }

  record(operation: string, request: HttpRequest, { status, headers, body }: HttpResponse, ms: number): void {
    const counts = this.#operations.get(operation) ?? {
      statuses: new Map(),
      histogram: new Histogram(SECONDS_BOUNDS),
    }
    this.#operations.set(operation, counts)
    counts.statuses.set(status, (counts.statuses.get(status) ?? 0) + 1)
    counts.histogram.observe(ms / 1_000)
    if (request.method !== 'HEAD' && body)
      this.#sentBytes +=
        typeof body === 'function' ? Number(headers?.['content-length'] ?? 0) : Buffer.byteLength(body)
    if (status < 300 && (request.method === 'PUT' || request.method === 'POST'))
      this.#receivedBytes += Math.max(
        0,
        Number(request.header('content-length') ?? request.header('x-amz-decoded-content-length')) || 0,
      )
  }
}
