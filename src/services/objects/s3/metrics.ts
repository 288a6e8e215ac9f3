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
    metrics.counter('loggerhead_s3_requests_total', 'Requests of S3 that this broker has answered.', () =>
      [...this.#operations].flatMap(([operation, { statuses }]) =>
        Array.from(statuses, ([status, value]) => ({ labels: { operation, status: `${status}` }, value })),
      ),
    )
    metrics.histogram(
      'loggerhead_s3_request_seconds',
      'Time from a request of S3 to the head of its response.',
      () =>
        Array.from(this.#operations, ([operation, { histogram }]) => ({ labels: { operation }, histogram })),
    )
    const received = 'Bytes in the bodies of successful requests of S3, as these have announced them.'
    metrics.counter('loggerhead_s3_received_bytes_total', received, () => this.#receivedBytes)
    const sent = 'Bytes in the bodies of responses of S3, counted when a response begins.'
    metrics.counter('loggerhead_s3_sent_bytes_total', sent, () => this.#sentBytes)
    const sizes = (field: 'logBytes' | 'liveBytes') => () =>
      Array.from(buckets.usages(), usage => ({ labels: { bucket: usage.name }, value: usage[field] }))
    metrics.gauge(
      'loggerhead_s3_bucket_log_bytes',
      'Size of the log of a bucket on this broker.',
      sizes('logBytes'),
    )
    const live = 'Size of the records of a bucket that are still needed. The rest of its log is garbage.'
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
