/**
 * Pull queues: share groups for workers without a Kafka client. The broker that gets a `receive` fetches with
 * a `QueueMember` of its own. A receipt leads back to that member from any broker:
 *
 *     broker id . member id . random token
 *
 * Invariants:
 * - An outcome is confirmed only when the partition's leader has made it durable.
 * - Only the user who has received an event can use its receipt.
 */

import * as v from 'valibot'
import type { BackgroundTask } from '../../../base/background-tasks.ts'
import type { HttpResponse, WritePart } from '../../../base/http/http.ts'
import { hasRoomAmong } from '../../../base/owner-quota.ts'
import { type DeferredRecords, decodedBytesOf } from '../../../client/share/acquired-records.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import { AclOperation } from '../../../security/acl.ts'
import { ownerOf, type Principal } from '../../../security/authorizer.ts'
import { apiError } from '../../api/failure.ts'
import { integerBetween } from '../../api/input.ts'
import { limitText } from '../../api/limit-text.ts'
import { onGroup, onTopic } from '../../api/rights.ts'
import { jsonResponse } from '../../router.ts'
import type { Bus, BusHost } from '../core/context.ts'
import { DeliveryMemory, type MemoryLease } from '../core/delivery-memory.ts'
import { brokerMethod } from '../core/remote.ts'
import { type BusCall, route } from '../core/route.ts'
import { cloudEventOf, PIECE_BYTES, structuredPiecesOf } from '../events/cloud-event.ts'
import { dropPayload } from './deferred-batches.ts'
import { type AcquisitionLock, QueueMember, type SettleAction, type SettleResult } from './queue-member.ts'

const MEMBERS_MAX = 'loggerhead.events.queue.members.max'
/** An idle member keeps partitions assigned, so it leaves the group after this time. */
const IDLE_MS = 30_000
/** The shortest wait, in which a member has the time to ask several leaders. */
const WAIT_MS_MIN = 200
const EVENTS_MAX = 100
const RECEIPT = /^(\d{1,9})\.([\w-]{22})\.([\w-]{22})$/

const name = v.pipe(v.string(), v.nonEmpty(), v.maxLength(249))
const OfGroup = v.strictObject({ group: name })

const Demand = v.strictObject({
  topics: v.pipe(v.array(name), v.nonEmpty(), v.maxLength(100)),
  max: v.optional(integerBetween(1, EVENTS_MAX), 1),
  waitMs: v.optional(integerBetween(0, 20_000), 20_000),
  from: v.optional(v.picklist(['earliest', 'latest'])),
})
type Demand = v.InferOutput<typeof Demand>

const Received = v.object({
  deliveries: v.array(
    v.object({
      receipt: v.string(),
      topic: v.string(),
      partition: v.number(),
      offset: v.number(),
      deliveryCount: v.number(),
      lockMs: v.number(),
      event: v.looseObject({}),
    }),
  ),
})
const Receipts = v.strictObject({
  receipts: v.pipe(v.array(v.pipe(v.string(), v.maxLength(100))), v.nonEmpty(), v.maxLength(EVENTS_MAX)),
})
const Refused = v.object({
  error: v.string(),
  message: v.string(),
  receipts: v.optional(v.array(v.string())),
})

/** The members of this broker. */
export class QueueMembers {
  readonly #bus: Bus
  /** The members by their user, group and topics. */
  readonly #members = new Map<string, QueueMember>()
  readonly #leaving = new Set<Promise<void>>()
  readonly #expiry: BackgroundTask

  constructor(bus: Bus) {
    this.#bus = bus
    this.#expiry = bus.host.tasks.create('queue-member-expiry', {}, () => this.#expire())
    const help = 'Share group members that this broker runs for HTTP pull queues.'
    bus.host.metrics.gauge('loggerhead_events_queue_members', help, () => this.#members.size)
  }

  async receive(
    group: string,
    demand: Demand,
    lease: MemoryLease,
    { principal, request }: BusCall,
  ): Promise<[string, AcquisitionLock[]]> {
    const topics = [...new Set(demand.topics)].sort()
    const key = JSON.stringify([principal.user, group, topics])
    const member = this.#members.get(key) ?? (await this.#join(key, principal, group, { ...demand, topics }))
    try {
      return [
        member.id,
        await member.receive(demand.max, Math.max(demand.waitMs, WAIT_MS_MIN), lease, request.signal),
      ]
    } catch (error) {
      lease.resize(0)
      // The next request begins with a new member, and so learns at once whether the trouble lasts.
      if (member.isIdle && this.#members.get(key) === member) this.#retire(key)
      throw error
    }
  }

  settle({ user, group, action, receipts }: Settlement): Promise<SettleResult[]> {
    const own = [...this.#members.values()].filter(one => one.user === user && one.group === group)
    return Promise.all(
      receipts.map(receipt => {
        const [, , memberId, token] = RECEIPT.exec(receipt)!
        return own.find(({ id }) => id === memberId)?.settle(token!, action) ?? 'stale'
      }),
    )
  }

  async reset(): Promise<void> {
    for (const key of this.#members.keys()) this.#retire(key)
    await Promise.all(this.#leaving)
  }

  close(): Promise<void> {
    this.#expiry.stop()
    return this.reset()
  }

  async #join(key: string, principal: Principal, group: string, demand: Demand): Promise<QueueMember> {
    const { host, signal } = this.#bus
    const client = await host.topics.client(principal)
    if (signal.aborted) throw apiError(503, 'BROKER_NOT_AVAILABLE', 'the broker is shutting down')
    // Another request may have been faster. A client holds nothing before its first request.
    if (this.#members.has(key)) return this.#members.get(key)!
    this.#makeRoom(principal)
    const from = demand.from && ({ earliest: 'start', latest: 'end' } as const)[demand.from]
    const start = { group, topics: demand.topics, from, allowCreate: false }
    const member = new QueueMember(client, principal.user, start, this.#bus.part(DeliveryMemory))
    this.#members.set(key, member)
    this.#expiry.schedule(IDLE_MS / 6)
    return member
  }

  #makeRoom({ user }: Principal): void {
    const { host } = this.#bus
    const max = host.settings.value(MEMBERS_MAX)
    const holders = Array.from(this.#members.values(), member => member.user)
    if (hasRoomAmong(holders, ownerOf(user), max)) return
    host.recordLimitHit(MEMBERS_MAX)
    const idle = this.#members.entries().find(([, member]) => member.isIdle)
    if (idle && this.#leaving.size < max) this.#retire(idle[0])
    else {
      const message = limitText('this broker serves too many queues', MEMBERS_MAX, max, 'use another broker')
      throw apiError(429, 'TOO_MANY_REQUESTS', message, { 'retry-after': '1' })
    }
  }

  #expire(): void {
    const { clock } = this.#bus.host
    for (const [key, { isIdle, usedMs }] of this.#members)
      if (isIdle && clock.mono() - usedMs >= IDLE_MS) this.#retire(key)
    if (this.#members.size > 0) this.#expiry.schedule(IDLE_MS / 6)
  }

  #retire(key: string): void {
    const leaving = this.#members.get(key)!.close()
    this.#members.delete(key)
    this.#leaving.add(leaving)
    void leaving.then(() => this.#leaving.delete(leaving))
  }
}

interface Settlement {
  readonly user: string
  readonly group: string
  readonly action: SettleAction
  readonly receipts: readonly string[]
}

export const settleReceipts = brokerMethod('settleReceipts', async (settlement: Settlement, bus) => ({
  verdicts: await bus.part(QueueMembers).settle(settlement),
}))

async function receive({ group }: { group: string }, call: BusCall, demand: Demand): Promise<HttpResponse> {
  const { bus, host, principal, request } = call
  const lease = bus.part(DeliveryMemory).lease(principal.user)
  const [memberId, locks] = await bus.part(QueueMembers).receive(group, demand, lease, call)
  const send = async (write: WritePart) => {
    try {
      for await (const piece of responsePiecesOf(memberId, locks, host)) {
        await write(piece)
        if (request.signal.aborted) return
      }
    } finally {
      // A lock outlasts the response, and the lease.
      for (const { delivery } of locks) dropPayload(delivery)
      lease.resize(0)
    }
  }
  const head = { status: 200, headers: { 'content-type': 'application/json; charset=utf-8' } }
  const bytes = locks.reduce(
    (sum, { delivery }) => sum + (delivery.deferred?.bytes ?? decodedBytesOf(delivery.record)),
    0,
  )
  if (bytes > PIECE_BYTES) return { ...head, body: send }
  let body = ''
  await send(async piece => {
    body += piece
  })
  return { ...head, body }
}

async function* responsePiecesOf(
  memberId: string,
  locks: readonly AcquisitionLock[],
  host: BusHost,
): AsyncGenerator<string> {
  let text = '{"deliveries":['
  let loaded: { readonly from: DeferredRecords; readonly records: BatchRecord[] } | undefined
  for (const [index, { delivery, token }] of locks.entries()) {
    const { source, deferred, deliveryCount, untilMs } = delivery
    const { topic, partition } = source
    const { offset } = delivery.record
    if (deferred && deferred !== loaded?.from)
      loaded = { from: deferred, records: await deferred.decode(deferred.batch!) }
    const record = deferred ? loaded!.records.find(found => found.offset === offset)! : delivery.record
    await host.backgroundWork.pause()
    const receipt = `${host.membership.nodeId}.${memberId}.${token}`
    const lockMs = Math.max(0, Math.floor(untilMs - host.clock.mono()))
    const fields = JSON.stringify({ receipt, topic, partition, offset, deliveryCount, lockMs })
    text += `${index > 0 ? ',' : ''}${fields.slice(0, -1)},"event":`
    for (const piece of structuredPiecesOf(cloudEventOf(source, record, host.logger))) {
      text += piece
      if (piece === '') await host.backgroundWork.pause()
      if (text.length < PIECE_BYTES) continue
      yield text
      text = ''
    }
    text += '}'
  }
  yield `${text}]}\n`
}

async function settle(
  group: string,
  action: SettleAction,
  all: string[],
  call: BusCall,
): Promise<HttpResponse> {
  const { bus, host, principal } = call
  const verdicts = new Map(all.map((receipt): [string, SettleResult] => [receipt, 'stale']))
  const byBroker = Map.groupBy(verdicts.keys(), receipt => Number(RECEIPT.exec(receipt)?.[1]))
  await Promise.all(
    host.membership.members().map(async ({ nodeId }) => {
      const receipts = byBroker.get(nodeId)
      if (!receipts) return
      const asking = settleReceipts.call(bus, nodeId, {
        user: principal.user,
        group,
        action,
        receipts,
      })
      const response = await asking.catch(() => undefined)
      for (const [at, receipt] of receipts.entries())
        verdicts.set(receipt, response?.verdicts[at] ?? 'unknown')
    }),
  )
  const receipts = [...verdicts.keys()].filter(receipt => verdicts.get(receipt) !== 'done')
  if (receipts.length === 0) return { status: 204 }
  if (receipts.some(receipt => verdicts.get(receipt) === 'unknown')) {
    const message = 'a broker did not confirm these receipts, so their events may be delivered again'
    return jsonResponse(503, { error: 'UNCONFIRMED', message, receipts })
  }
  const message =
    'these receipts do not match a lock held by this user and group: the lock has expired, or they ' +
    'were already used'
  return jsonResponse(409, { error: 'STALE_RECEIPT', message, receipts })
}

function settling(action: SettleAction, summary: string) {
  return route({
    summary,
    input: OfGroup,
    body: Receipts,
    right: ({ group }) => [onGroup(group, AclOperation.READ)],
    responses: {
      204: { description: 'All receipts have taken effect.' },
      409: { description: 'The listed receipts are stale. The others have taken effect.', schema: Refused },
      503: { description: 'The listed receipts may or may not have taken effect.', schema: Refused },
    },
    serve: ({ group }, call, { receipts }) => settle(group, action, receipts, call),
  })
}

export const queueRoutes = {
  'POST /queues/:group/receive': route({
    summary: 'Locks events for a worker of a share group, and waits if there are none.',
    input: OfGroup,
    body: Demand,
    // The member may have been started by a request from another address, or before a right was taken away.
    right: ({ group }, { topics }) => [
      onGroup(group, AclOperation.READ),
      ...topics.map(topic => onTopic(topic, AclOperation.READ)),
    ],
    responses: { 200: { description: 'The events, if any, with their receipts.', schema: Received } },
    serve: receive,
  }),
  'POST /queues/:group/ack': settling('accept', 'Acknowledges events as processed.'),
  'POST /queues/:group/release': settling('release', 'Releases events for another delivery attempt.'),
  'POST /queues/:group/reject': settling(
    'reject',
    'Rejects events. They go to the dead-letter topic, if there is one.',
  ),
  'POST /queues/:group/extend': settling('renew', 'Renews the lock on events for a full lock duration.'),
}
