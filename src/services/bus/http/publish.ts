/**
 * Serves `POST /topics/T`. The content type and the headers say what the body is:
 *
 *     application/cloudevents+json         one event
 *     application/cloudevents-batch+json   an array of events
 *     any other, with `ce-` headers        the data of one event
 *     any other                            the value of a plain record
 *
 * Invariants:
 * - The response comes after the commit.
 * - A bad request writes nothing. The records of one partition are in one batch. If there are several
 *   partitions, the topic's own checks see every batch before the first one is sent.
 */
import * as v from 'valibot'
import type { HttpRequest } from '../../../base/http/http.ts'
import { partitionOfKey } from '../../../client/murmur2.ts'
import type { OutgoingRecord } from '../../../client/producer.ts'
import { InvalidRecordsError } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/record.ts'
import { AclOperation } from '../../../security/acl.ts'
import { apiError, apiFailureOf } from '../../api/failure.ts'
import { checkInput, nonNegativeInteger, topicName } from '../../api/input.ts'
import { onTopic } from '../../api/rights.ts'
import { jsonResponse } from '../../router.ts'
import type { TopicImage } from '../../service.ts'
import { type Bus, type BusHost, reportLimit } from '../core/context.ts'
import { type BusCall, route } from '../core/route.ts'
import { SharedProducer, unknownPartition } from '../core/shared-producer.ts'
import {
  BATCH_TYPE,
  InvalidEvent,
  isEnvelope,
  parseBatch,
  parseBinary,
  parseStructured,
  recordOfEvent,
  STRUCTURED_TYPE,
} from '../events/cloud-event.ts'
import { AddedPartitions } from './added-partitions.ts'
import { appendOnce, markRecords, RECORDS_MAX, requestIdOf } from './idempotency.ts'

const BODY_SETTING = 'loggerhead.events.request.max.bytes'

const text = v.pipe(v.string(), v.minLength(1))
const Input = v.strictObject({
  topic: topicName,
  key: v.optional(v.pipe(v.string(), v.description('Record key for events that have no partitionkey.'))),
  partition: v.optional(
    v.pipe(nonNegativeInteger, v.description('Target partition. By default, it is chosen from the key.')),
  ),
})
const headers = {
  'Idempotency-Key': v.pipe(
    v.string(),
    v.regex(/^[ -~]{1,255}$/, 'use 1 to 255 printable ASCII characters'),
    v.description(
      'A retry with the same key within two minutes returns the original response and writes nothing.',
    ),
  ),
}
const Headers = v.object(headers)
const Event = v.objectWithRest(
  {
    specversion: v.literal('1.0'),
    id: text,
    source: text,
    type: text,
    data: v.optional(v.unknown()),
    data_base64: v.nullish(v.string()),
  },
  v.nullable(v.union([v.string(), v.boolean(), v.pipe(v.number(), v.integer())])),
)
const Stored = v.object({ partition: nonNegativeInteger, offset: nonNegativeInteger })

type Content = Pick<OutgoingRecord, 'key' | 'value' | 'headers'>

/** The records of a request that go to one partition. */
interface Part {
  readonly partition: number
  /** The places of the records in the request. */
  readonly indexes: number[]
  records: OutgoingRecord[]
}

export const publishRoutes = {
  'POST /topics/:topic': route({
    summary: 'Publishes an arbitrary body, or CloudEvents in binary, structured or batch mode.',
    input: Input,
    right: ({ topic }) => [onTopic(topic, AclOperation.WRITE)],
    headers,
    rawBodies: { [STRUCTURED_TYPE]: Event, [BATCH_TYPE]: v.array(Event), '*/*': undefined },
    responses: {
      200: {
        description: 'The position of the committed record, or of each event in a batch.',
        schema: v.union([Stored, v.array(Stored)]),
      },
    },
    async serve(input, call) {
      const { request, host, bus } = call
      const key = request.header('idempotency-key')
      if (key !== undefined) checkInput({ 'Idempotency-Key': key }, Headers)
      const content = await readContent(request, host)
      const stored = await publish(Array.isArray(content) ? content : [content], input, key, call)
      bus.part(PublishMetrics).records += stored.length
      return jsonResponse(200, Array.isArray(content) ? stored : stored[0]!)
    },
  }),
}

export class PublishMetrics {
  records = 0

  constructor({ host }: Bus) {
    const help = 'Records that POST /events/v1/topics has acknowledged.'
    host.metrics.counter('loggerhead_events_published_total', help, () => this.records)
  }
}

/** Returns the records in a request, and an array only for a batch. */
async function readContent(request: HttpRequest, host: BusHost): Promise<Content | Content[]> {
  const type = request.header('content-type')
  const format = isEnvelope(type) ? type!.split(';', 1)[0]!.trim().toLowerCase() : undefined
  if (format !== undefined && format !== STRUCTURED_TYPE && format !== BATCH_TYPE)
    throw apiError(
      415,
      'UNSUPPORTED_MEDIA_TYPE',
      `Content-Type: send events as ${STRUCTURED_TYPE} or ${BATCH_TYPE}`,
    )
  if ((request.header('content-encoding') ?? 'identity') !== 'identity')
    throw apiError(415, 'UNSUPPORTED_MEDIA_TYPE', 'Content-Encoding: send the body without compression')
  const body = await readBody(request, host)
  let batch: Content[] | undefined
  try {
    if (format === STRUCTURED_TYPE) return recordOfEvent(parseStructured(body))
    if (format === undefined) return contentOf(request, type, body)
    const events = parseBatch(body)
    batch = []
    for (const event of events) {
      if (batch.push(recordOfEvent(event)) > RECORDS_MAX)
        throw apiError(413, 'REQUEST_TOO_LARGE', `a batch may have at most ${RECORDS_MAX} events`)
      await host.backgroundWork.pause()
    }
    return batch
  } catch (error) {
    if (!(error instanceof InvalidEvent)) throw error
    throw apiError(400, 'INVALID_EVENT', `${batch ? `event ${batch.length}: ` : ''}${error.message}`)
  }
}

function readBody(request: HttpRequest, host: BusHost): Promise<Buffer> {
  return request.body.read(host.settings.value(BODY_SETTING)).catch(error => {
    if (error.response?.status !== 413) throw error
    const message = reportLimit(host, BODY_SETTING, 'the body is too large', 'send a smaller body')
    throw apiError(413, 'REQUEST_TOO_LARGE', message)
  })
}

/** Returns the record for an event in binary mode, or for a plain body. */
function contentOf(request: HttpRequest, type: string | undefined, body: Buffer): Content {
  const names = [...(request.headerNames?.() ?? [])].filter(name => name.startsWith('ce-'))
  if (names.length === 0)
    return { key: null, value: body, headers: type ? [{ key: 'content-type', value: type }] : [] }
  if (type) names.push('content-type')
  return recordOfEvent(
    parseBinary(
      names.map(name => [name, request.header(name)!]),
      body,
    ),
  )
}

async function publish(
  contents: readonly Content[],
  input: v.InferOutput<typeof Input>,
  idempotencyKey: string | undefined,
  call: BusCall,
): Promise<v.InferOutput<typeof Stored>[]> {
  const { bus, host, principal } = call
  const producer = bus.part(SharedProducer)
  const topic = await producer.requireTopic(principal, input.topic, { isOwn: true })
  if (input.partition !== undefined && !topic.partitions[input.partition])
    throw unknownPartition(topic, input.partition)
  const commonKey = input.key === undefined ? null : Buffer.from(input.key)
  const spareKey = idempotencyKey === undefined ? null : Buffer.from(idempotencyKey)
  const timestamp = host.clock.wall()
  const isSpread = idempotencyKey !== undefined && input.partition === undefined
  const partitionOf = ({ key }: Content, count: number) =>
    partitionOfKey(key ?? commonKey ?? spareKey!, count)
  const firstCount = isSpread
    ? await bus
        .part(AddedPartitions)
        .findFirstCount(topic, requestIdOf(principal.user, idempotencyKey), count =>
          contents.map(content => partitionOf(content, count)),
        )
    : undefined
  const partitionCount = isSpread ? (firstCount ?? topic.partitions.length) : undefined
  const byPartition = new Map<number, Part>()
  for (const [index, content] of contents.entries()) {
    const { value, headers } = content
    const key = content.key ?? commonKey
    const partition =
      input.partition ??
      (partitionCount ? partitionOf(content, partitionCount) : producer.partitionOf(topic, key))
    if (!byPartition.has(partition)) byPartition.set(partition, { partition, indexes: [], records: [] })
    const part = byPartition.get(partition)!
    part.indexes.push(index)
    part.records.push({ key, value, headers, timestamp })
  }
  const parts = [...byPartition.values()]
  if (idempotencyKey !== undefined)
    for (const part of parts) part.records = markRecords(part.records, principal.user, idempotencyKey)
  if (contents.length > 1) for (const part of parts) await check(topic, part, host)
  const append = ({ partition, records }: Part) =>
    idempotencyKey === undefined
      ? producer.append(principal, topic, partition, records)
      : appendOnce(bus, {
          principal,
          topic: topic.name,
          partition,
          payload: buildBatch(records),
          partitionCount,
          isRetry: firstCount !== undefined,
        })
  return placesOf(parts, await Promise.allSettled(parts.map(append)), host)
}

/** Rejects if the topic would refuse the records of a partition, and names the event. */
async function check({ name }: TopicImage, { indexes, records }: Part, host: BusHost): Promise<void> {
  await host.backgroundWork.pause()
  await host.unchecked.checkBatch(name, buildBatch(records)).catch(error => {
    if (!(error instanceof InvalidRecordsError)) throw error
    const { batchIndex, reason } = error.records[0]!
    throw apiError(400, error.error, `event ${indexes[batchIndex]}: ${reason}`)
  })
}

/** Returns the place of each record in the order of the request. Throws if a partition has failed. */
function placesOf(parts: readonly Part[], outcomes: readonly PromiseSettledResult<number>[], host: BusHost) {
  const places: v.InferOutput<typeof Stored>[] = []
  let count = 0
  for (const [at, outcome] of outcomes.entries()) {
    if (outcome.status === 'rejected') continue
    const { partition, indexes } = parts[at]!
    for (const [delta, index] of indexes.entries())
      places[index] = { partition, offset: outcome.value + delta }
    count += indexes.length
  }
  const failed = outcomes.find(outcome => outcome.status === 'rejected')
  if (!failed) return places
  if (count === 0) throw failed.reason
  const { status, error, message } = apiFailureOf(failed.reason, host)
  throw apiError(status, error, `${message}; other partitions have stored ${count} of the events`)
}
