/**
 * Serves `/consumers`. The broker that receives a request authenticates it, and the owner of the instance
 * runs its operation:
 *
 *     client ─► any broker ── operate ─► owner
 *                    ├─ sends the records
 *     client ◄───────┴────── settle ──► owner      before the last byte of the response
 */

import * as v from 'valibot'
import { type HttpResponse, queryOf, type WritePart } from '../../../base/http/http.ts'
import { LinearPattern, PatternError } from '../../../base/linear-pattern.ts'
import type { SeekTarget } from '../../../client/offsets.ts'
import { topicPartitionKey } from '../../../client/topic-partition.ts'
import { AclOperation } from '../../../security/acl.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { checkInput } from '../../api/input.ts'
import { onGroup, onTopic, requireRights } from '../../api/rights.ts'
import type { Routes } from '../../router.ts'
import type { Bus } from '../core/context.ts'
import { PollResponseMemory } from '../core/delivery-memory.ts'
import { brokerMethod } from '../core/remote.ts'
import { isJson } from '../events/is-json.ts'
import {
  delegatedRoute,
  EMBEDDED_FORMATS,
  type EmbeddedFormat,
  formatOf,
  type ProxyCall,
  type ProxyRoute,
  ProxyTotals,
  proxyError,
  respond,
  V2,
} from './call.ts'
import type { ConsumerInstance } from './consumer-instance.ts'
import { ConsumerInstances, findInstance, instanceKey } from './consumer-instances.ts'
import { baseUrlOf } from './metadata.ts'
import { renderRecords } from './render.ts'

const BODY_BYTES_MAX = 256 << 10
const WAIT_MS = 1_000
const WAIT_MS_MAX = 20_000
/** A poll may have to wait for a rebalance first. */
const FORWARD_MS = 60_000

/** A request as it reaches the owner. */
interface Forwarded {
  readonly operation: string
  readonly key: string
  readonly principal: Principal
  /** Valid JSON. Parsed, it could take twenty times the memory while the request waits. */
  readonly body: string | undefined
  readonly query: Readonly<Record<string, string>>
  readonly accepted: EmbeddedFormat
}

/** Records with their receipt, other JSON, or nothing. */
type Result = { payload?: Buffer; receipt?: number; json?: unknown }
type Operate = (consumer: ConsumerInstance, request: Forwarded, bus: Bus) => Promise<Result> | Promise<void>

const name = v.pipe(v.string(), v.nonEmpty(), v.maxLength(255))
/** Confluent's proxy takes a number or a boolean in a string too. */
const integer = v.pipe(
  v.union([v.number(), v.pipe(v.string(), v.regex(/^-?\d+$/), v.transform(Number))]),
  v.safeInteger(),
)
const lowerCase = v.pipe(
  v.union([v.string(), v.boolean()]),
  v.transform(value => String(value).toLowerCase()),
)
const ofPartition = { topic: name, partition: v.pipe(integer, v.minValue(0), v.maxValue(2 ** 31 - 1)) }
const ofOffset = {
  ...ofPartition,
  offset: v.pipe(integer, v.minValue(-1), v.maxValue(Number.MAX_SAFE_INTEGER - 1)),
  metadata: v.nullish(v.pipe(v.string(), v.maxBytes(0x7fff)), ''),
}
const time = v.union([integer, v.pipe(v.string(), v.transform(Date.parse), v.number())])
/** A list in which the last entry for a partition counts, so that repeating one costs nothing. */
const byPartition = <Entry extends { topic: string; partition: number }>(
  entry: v.GenericSchema<unknown, Entry>,
) =>
  v.pipe(
    v.array(entry),
    v.transform(entries => [...new Map(entries.map(given => [topicPartitionKey(given), given])).values()]),
  )
const partitionsBody = v.object({ partitions: byPartition(v.object(ofPartition)) })
const commitBody = v.object({ offsets: v.nullish(byPartition(v.object(ofOffset))) })
const seekBody = v.object({
  offsets: v.nullish(byPartition(v.object(ofOffset)), []),
  timestamps: v.nullish(
    byPartition(v.object({ ...ofPartition, timestamp: v.pipe(time, v.minValue(0)) })),
    [],
  ),
})
const subscriptionBody = v.object({ topics: v.nullish(v.array(name)), topic_pattern: v.nullish(v.string()) })
const pollQuery = v.object({ timeout: v.optional(integer, 0), max_bytes: v.optional(integer, 0) })
const creationBody = v.object({
  id: v.nullish(name),
  name: v.nullish(name),
  format: v.nullish(lowerCase, 'binary'),
  'auto.offset.reset': v.nullish(lowerCase, 'latest'),
  'auto.commit.enable': v.nullish(lowerCase, 'true'),
  'isolation.level': v.nullish(lowerCase, 'read_uncommitted'),
  'consumer.request.timeout.ms': v.nullish(v.pipe(integer, v.minValue(0)), WAIT_MS),
  'fetch.min.bytes': v.nullish(integer),
})

/** The operations on an instance, by their method and the rest of their path. */
const OPERATIONS: Readonly<Record<string, Operate>> = {
  'DELETE ': (_, { key }, bus) => bus.part(ConsumerInstances).delete(key, 'position'),
  'GET /subscription': async consumer => ({ json: { topics: consumer.subscription } }),
  'DELETE /subscription': consumer => consumer.read(undefined),
  async 'POST /subscription'(consumer, { body }, bus) {
    const { topics, topic_pattern: pattern } = checkBody(body, subscriptionBody)
    if (topics) bus.part(ConsumerInstances).reserve(consumer, topics)
    if (topics) await consumer.read(topics.length > 0 ? { topics: [...new Set(topics)] } : undefined)
    else if (pattern) await consumer.read({ pattern: compile(pattern) })
  },
  'GET /assignments': async consumer => ({ json: { partitions: consumer.assignment } }),
  'POST /assignments'(consumer, { body }, bus) {
    const { partitions } = checkBody(body, partitionsBody)
    bus.part(ConsumerInstances).reserve(
      consumer,
      partitions.map(({ topic }) => topic),
    )
    return consumer.read(partitions.length > 0 ? { partitions } : undefined)
  },
  'GET /records': poll,
  /** This is how v1 subscribes and polls. Confluent's client for Node knows no other way. */
  async 'GET /topics/:topic'(consumer, request, bus) {
    const { topic } = checkInput(request.query, v.object({ topic: name }))
    if (consumer.subscription.length === 0) await consumer.read({ topics: [topic] })
    if (consumer.subscription.join() === topic) return poll(consumer, request, bus)
    throw proxyError('ALREADY_SUBSCRIBED', 'the instance reads another topic: create one for each topic')
  },
  async 'GET /offsets'(consumer, { body }) {
    const { partitions } = checkBody(body, partitionsBody)
    const committed = new Map((await consumer.committed()).map(one => [topicPartitionKey(one), one]))
    const found = partitions.flatMap(partition => committed.get(topicPartitionKey(partition)) ?? [])
    return { json: { offsets: found.map(one => ({ ...one, metadata: one.metadata ?? '' })) } }
  },
  /** The client names the last record that it has dealt with, and Kafka stores the next one. */
  async 'POST /offsets'(consumer, { body }) {
    const { offsets } = checkBody(body ?? '{}', commitBody)
    await consumer.commit(offsets?.map(one => ({ ...one, offset: one.offset + 1 })))
    return { json: [] }
  },
  'POST /positions'(consumer, { body }) {
    const { offsets, timestamps } = checkBody(body, seekBody)
    return consumer.seek([
      ...offsets.map(one => ({ ...one, place: { at: 'offset', offset: Math.max(0, one.offset) } as const })),
      ...timestamps.map(one => ({ ...one, place: { at: 'time', timeMs: one.timestamp } as const })),
    ])
  },
  'POST /positions/beginning': seekTo({ at: 'start', shift: 0 }),
  'POST /positions/end': seekTo({ at: 'end', shift: 0 }),
}

const operate = brokerMethod('proxy.operate', async (request: Forwarded, bus): Promise<Result> => {
  const consumer = bus.part(ConsumerInstances).use(request.key)
  return (await OPERATIONS[request.operation]!(consumer, request, bus)) ?? {}
})

const settle = brokerMethod(
  'proxy.settle',
  async (input: { key: string; receipt: number; wasSent: boolean }, bus) => {
    bus.part(ConsumerInstances).use(input.key).settle(input.receipt, input.wasSent)
    return {}
  },
)

export const PROXY_REMOTES = [findInstance, operate, settle]

export const CONSUMER_ROUTES: Routes<ProxyRoute> = {
  'POST /consumers/:group': { right: ({ group }) => [onGroup(group!)], serve: create },
  ...Object.fromEntries(
    Object.keys(OPERATIONS).map(operation => [
      operation.replace(' ', ' /consumers/:group/instances/:instance'),
      delegatedRoute(call => forward(operation, call)),
    ]),
  ),
}

async function create(call: ProxyCall): Promise<HttpResponse> {
  const { bus, principal, request } = call
  const { group } = checkInput(call.parameters, v.object({ group: name }))
  const body = checkBody((await readBody(call)) ?? '{}', creationBody)
  const choose = <Value>(field: keyof typeof body, values: Readonly<Record<string, Value>>): Value => {
    const text = String(body[field])
    if (Object.hasOwn(values, text)) return values[text]!
    const message = `${field} must be one of ${Object.keys(values).join(', ')}`
    throw proxyError(field === 'format' ? 'INVALID_FIELD' : 'INVALID_CONSUMER_CONFIG', message)
  }
  const ofV1 =
    request.header('content-type')?.includes('.v1+') && ({ smallest: 'earliest', largest: 'latest' } as const)
  const config = {
    group,
    principal,
    format: choose('format', Object.fromEntries(EMBEDDED_FORMATS.map(format => [format, format]))),
    reset: choose('auto.offset.reset', {
      earliest: 'earliest',
      latest: 'latest',
      none: 'none',
      ...ofV1,
    } as const),
    autoCommits: choose('auto.commit.enable', { true: true, false: false }),
    isolation: choose('isolation.level', {
      read_uncommitted: 'read-uncommitted',
      read_committed: 'read-committed',
    } as const),
    waitMs: Math.min(body['consumer.request.timeout.ms'], WAIT_MS_MAX),
  }
  const chosen = body.id ?? body.name ?? undefined
  if (!(chosen ?? '').isWellFormed())
    throw proxyError('INVALID_FIELD', 'name: a URL cannot contain this text')
  const id = await bus.part(ConsumerInstances).create(config, chosen)
  const path = `/consumers/${encodeURIComponent(group)}/instances/${encodeURIComponent(id)}`
  return respond({ instance_id: id, base_uri: baseUrlOf(call) + path })
}

async function forward(operation: string, call: ProxyCall): Promise<HttpResponse> {
  const { bus, principal, request } = call
  const { group, instance, ...parameters } = call.parameters
  const key = instanceKey(principal, group!, instance!)
  const input: Forwarded = {
    operation,
    key,
    principal,
    body: await readBody(call),
    query: { ...Object.fromEntries(queryOf(request.url)), ...parameters },
    accepted: formatOf(request.header('accept')) ?? 'binary',
  }
  const { owner, payload, receipt, json } = await bus
    .part(ConsumerInstances)
    .atOwner(key, instance!, async owner => ({
      owner,
      ...(await operate.call(bus, owner, input, FORWARD_MS)),
    }))
  if (!payload) return json === undefined ? { status: 204 } : respond(json)
  const type = request.header('accept') === V2 ? V2 : `application/vnd.kafka.${input.accepted}.v2+json`
  const headers = { 'content-type': type, 'content-length': `${payload.length}` }
  if (receipt === undefined) return { status: 200, headers, body: payload }
  // If the receipt is lost, the records come again.
  const report = (wasSent: boolean) => settle.call(bus, owner, { key, receipt, wasSent }).catch(() => {})
  const lease = bus.part(PollResponseMemory).lease(principal.user)
  if (!lease.tryResize(payload.length)) {
    await report(false)
    return { status: 200, headers: { 'content-type': type }, body: '[]' }
  }
  // The server holds back the last byte until this ends, so the next poll cannot overtake the receipt.
  const body = async (write: WritePart) => {
    await write(payload).finally(() => lease.resize(0))
    await report(!request.signal.aborted)
  }
  return { status: 200, headers, body }
}

async function poll(
  consumer: ConsumerInstance,
  { query, accepted, principal }: Forwarded,
  bus: Bus,
): Promise<Result> {
  const { format, waitMs } = consumer.config
  if (accepted !== format)
    throw proxyError('WRONG_FORMAT', `this instance requires Accept: application/vnd.kafka.${format}.v2+json`)
  const { timeout, max_bytes: bytesMax } = checkInput(query, pollQuery)
  const timeoutMs = timeout > 0 ? Math.min(timeout, waitMs) : waitMs
  return consumer.poll(timeoutMs, bytesMax > 0 ? bytesMax : Infinity, async records => {
    // The records were fetched earlier, and perhaps for a request from another address.
    const topics = new Set(records.map(({ cursor }) => cursor.topic))
    requireRights(
      Array.from(topics, topic => onTopic(topic, AclOperation.READ)),
      { host: bus.host, principal },
    )
    const rendered = await renderRecords({ bus, principal }, format, records)
    bus.part(ProxyTotals).polled += rendered.count
    return rendered
  })
}

function seekTo(place: SeekTarget): Operate {
  return (consumer, { body }) => {
    const { partitions } = checkBody(body, partitionsBody)
    // As in Kafka's consumer, no partitions mean all.
    return consumer.seek(
      (partitions.length > 0 ? partitions : consumer.assignment).map(one => ({ ...one, place })),
    )
  }
}

function compile(pattern: string): LinearPattern {
  try {
    return new LinearPattern(pattern)
  } catch (error) {
    throw error instanceof PatternError
      ? proxyError('INVALID_FIELD', `topic_pattern ${error.message}`)
      : error
  }
}

async function readBody({ request }: ProxyCall): Promise<string | undefined> {
  const bytes = await request.body.read(BODY_BYTES_MAX)
  if (bytes.length === 0) return undefined
  if (!formatOf(request.header('content-type')))
    throw proxyError('UNSUPPORTED_MEDIA_TYPE', 'send the header Content-Type: application/vnd.kafka.v2+json')
  if (!isJson(bytes)) throw proxyError('INVALID_REQUEST', 'the body is not valid JSON')
  const text = String(bytes).trim()
  return text === 'null' ? undefined : text
}

function checkBody<Schema extends v.ObjectSchema<v.ObjectEntries, undefined>>(
  json: string | undefined,
  schema: Schema,
) {
  if (json === undefined) throw proxyError('INVALID_FIELD', 'the request requires a body')
  const body = JSON.parse(json)
  if (Array.isArray(body)) throw proxyError('INVALID_REQUEST', 'the body must be an object')
  const checked = checkInput(body, schema)
  const unknown = Object.keys(body).find(field => !Object.hasOwn(schema.entries, field))
  if (unknown !== undefined) throw proxyError('INVALID_FIELD', `${unknown.slice(0, 100)}: unknown field`)
  return checked
}
