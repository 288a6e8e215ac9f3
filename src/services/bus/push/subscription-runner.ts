/**
 * Runs the state machine of one subscription: carries out its effects, and keeps its timers.
 *
 *     topics ─► Intake ─► Delivery ─┬─► Courier ─► the sink, the dead letters
 *                                   └─► Progress ─► __push_state
 *
 * Invariants:
 * - No request and no dead letter has an event that the subscription's user may not read at that moment.
 * - After `stop`, nothing is sent, and a late response changes nothing.
 */

import type { Timer } from '../../../base/clock.ts'
import { Digest } from '../../../base/digest.ts'
import { commitOffsets } from '../../../client/group-offsets.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { AclOperation } from '../../../security/acl.ts'
import { apiFailureOf } from '../../api/failure.ts'
import { accessDeniedTextOf, onTopic } from '../../api/rights.ts'
import { type Bus, type BusHost, withPrincipalClient } from '../core/context.ts'
import { DeliveryMemory, type MemoryLease } from '../core/delivery-memory.ts'
import type { WorkerState } from '../state/worker-state.ts'
import { type DeliveryTask, firstOf, positionOf, remainingOf } from './cursor.ts'
import { failureTextOf } from './dead-letter.ts'
import { rightsToDeliver, type SubscriptionDefinition, subscriptionGroupOf } from './definition.ts'
import {
  type DeliveryEffects,
  DeliveryMachine,
  type DeliveryPolicy,
  RETRY_BYTES_MAX,
} from './delivery-machine.ts'
import { PushResources } from './resources.ts'
import { durationMsOf, type PushStatus } from './schemas.ts'
import { type ProgressSummary, SubscriptionProgress } from './subscription-progress.ts'
import { SubscriptionReader } from './subscription-reader.ts'
import { WebhookDispatcher } from './webhook-dispatcher.ts'

const RETRIES_MAX = 'loggerhead.events.push.retries.max'
/** The events of about this time are sent again after a crash. */
const CHECKPOINT_MS = 500
/** The interval of the look at rights and topics, which needs no request. */
const WATCH_MS = 2_000
const WATCH_GRID_MS = 250
const SURVEY_MS = 10_000
const GONE = 410

export class SubscriptionRunner {
  readonly name: string
  readonly delivery: DeliveryMachine
  readonly courier: WebhookDispatcher
  readonly intake: SubscriptionReader
  readonly progress: SubscriptionProgress
  definition: SubscriptionDefinition
  isParked = false
  readonly #host: BusHost
  readonly #resources: PushResources
  readonly #memory: DeliveryMemory
  /** By the topic of the dead letters, which is null for dropped events. */
  readonly #givenUp: Digest<string | null>
  #window: MemoryLease | undefined
  readonly #stopping = new AbortController()
  /** Due times outlast this broker, so they are wall times. But a jump of the clock must not move them. */
  readonly #epochMs: number
  readonly #timers: Partial<Record<'due' | 'checkpoint' | 'watch', Timer | undefined>> = {}
  readonly #problems: Partial<Record<'state' | 'deadLetter' | 'sink', string | undefined>> = {}
  #dueAt = Number.POSITIVE_INFINITY
  #surveyAt = 0
  /** Its part of `PushResources.connections`. */
  #connections = 0
  /** The positions as the group has them. */
  #committed = ''
  #committing: Promise<void> | undefined
  #committer: KafkaClient | undefined

  constructor(bus: Bus, store: WorkerState, definition: SubscriptionDefinition) {
    const { host } = bus
    this.#host = host
    this.#resources = bus.part(PushResources)
    this.#memory = bus.part(DeliveryMemory)
    this.#epochMs = host.clock.wall() - host.clock.mono()
    this.name = store.name
    this.definition = definition
    this.#givenUp = new Digest(host.clock, (...report) => this.#logGivenUp(...report))
    const effects: DeliveryEffects = {
      send: task => void this.#withMemoryFor(task, () => this.#send(task)),
      bury: task => void this.#withMemoryFor(task, () => this.#bury(task)),
      save: task => this.progress.save(task),
      forget: task => this.progress.forget(task),
      blockingChanged: () => this.#isStopped || this.intake.update(),
    }
    this.delivery = new DeliveryMachine(policyOf(definition, host), effects, host.random)
    this.progress = new SubscriptionProgress(store, this.delivery, host.backgroundWork, error =>
      this.#onWriteResult(error),
    )
    this.courier = new WebhookDispatcher(bus, store.name)
    this.intake = new SubscriptionReader(bus, this)
    this.#resources.running++
    this.configure(definition)
  }

  get ledger(): ProgressSummary {
    return this.progress.ledger
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted
  }

  /** Applies a definition from now on. The events that are read already stay. */
  configure(definition: SubscriptionDefinition): void {
    if (this.#isStopped) return
    this.definition = definition
    this.delivery.policy = policyOf(definition, this.#host)
    this.courier.configure(definition)
    const earlier = this.#window
    this.#window = this.#memory.lease(definition.principal.user, () => this.#park())
    this.#window.resize(this.delivery.windowBytes)
    earlier?.resize(0)
    this.intake.suspend()
    this.watch()
  }

  /** Starts what can start, and lets the progress be written soon. */
  proceed(): void {
    if (this.#isStopped) return
    this.#poll()
    const checkpoint = () => {
      this.#timers.checkpoint = undefined
      this.progress.write().catch(() => this.proceed())
    }
    this.#timers.checkpoint ??= this.#host.clock.after(CHECKPOINT_MS, checkpoint, 'push-checkpoint')
  }

  /** Makes all retries due, and ends the wait for the sink. */
  hurry(): void {
    this.delivery.hurry(this.#now())
    this.#poll()
  }

  pause(reason: string): void {
    if (this.ledger.paused !== null) return
    this.ledger.paused = reason
    const fields = { event: 'push-paused', subscription: this.name, reason }
    this.#host.logger.warn(fields, `the subscription ${this.name} is paused: ${reason}`)
    this.proceed()
  }

  /** Returns why the subscription's user can no longer deliver it, or undefined. */
  validateRights(): string | undefined {
    const { principal, spec } = this.definition
    if (!this.#host.auth.canLogIn(principal)) return `the user ${principal.user} can no longer authenticate`
    const rights = rightsToDeliver(this.name, spec)
    const lacking = rights.find(right => !this.#host.auth.allows(principal, right))
    return lacking && accessDeniedTextOf(lacking, principal)
  }

  /** Checks the rights and the topics, now and then again and again. */
  watch(): void {
    if (this.#isStopped) return
    this.#timers.watch?.cancel()
    // To wake the process costs more than the look, so subscriptions share a few moments.
    const delayMs = WATCH_MS - (this.#now() % WATCH_GRID_MS)
    this.#timers.watch = this.#host.clock.after(delayMs, () => this.watch(), 'push-watch')
    this.#countConnections()
    const lack = this.validateRights()
    if (lack) {
      this.pause(lack)
      this.intake.suspend()
      return
    }
    this.intake.update()
    this.#poll()
    if (this.delivery.isFull) this.#host.recordLimitHit(RETRIES_MAX)
    const cursors = [...this.delivery.cursors.values()]
    const isIdle = remainingOf(cursors) + this.delivery.retries.size === 0 && !this.intake.problem
    if (this.#surveyAt === 0 || (!isIdle && this.#now() >= this.#surveyAt)) void this.survey()
    this.#commit()
  }

  /** Updates the backlog. Never rejects, because the feeds report why a topic cannot be read. */
  async survey(): Promise<void> {
    this.#surveyAt = this.#now() + SURVEY_MS
    await withPrincipalClient(this.#host, this.definition.principal, client =>
      this.intake.survey(client),
    ).catch(() => {})
  }

  status(): PushStatus {
    const { delivery, ledger, intake } = this
    const live = intake.liveCursors()
    const oldest = [firstOf(delivery.retries), ...live.map(({ open }) => firstOf(open))]
    const oldestMs = oldest.reduce(
      (least, task) => Math.min(least, task?.timestamp ?? least),
      Number.POSITIVE_INFINITY,
    )
    const [state, reason] = this.#state()
    return {
      state,
      reason,
      broker: this.#host.membership.nodeId,
      backlog: remainingOf(live),
      retries: delivery.retries.size,
      oldestEventAgeMs: Number.isFinite(oldestMs)
        ? Math.min(Math.max(0, Math.round(this.#host.clock.wall() - oldestMs)), Number.MAX_SAFE_INTEGER)
        : null,
      ...ledger.counts,
      job: ledger.job && { ...ledger.job, remaining: remainingOf(intake.jobCursors()) },
    }
  }

  async stop(): Promise<void> {
    if (this.#isStopped) return
    this.#stopping.abort()
    this.#givenUp.flush()
    this.#window?.resize(0)
    this.#resources.running--
    this.#resources.connections -= this.#connections
    for (const timer of Object.values(this.#timers)) timer?.cancel()
    this.intake.suspend()
    this.courier.close()
    // A commit that still retries would bring back the group of a deleted subscription.
    void this.#committer?.close()
    await this.progress.close()
  }

  #state(): [PushStatus['state'], string | null] {
    const { delivery, ledger, intake } = this
    const { sink, state, deadLetter } = this.#problems
    if (ledger.paused !== null) return ['paused', ledger.paused]
    if (delivery.breaker.isOpen) return ['circuit-open', `the sink is failing: ${sink}`]
    const limits = `${RETRIES_MAX}=${delivery.policy.retriesMax}, or ${RETRY_BYTES_MAX >> 20} MiB`
    const full = delivery.isFull
      ? `new events are held back because too many retries are pending (${limits})`
      : undefined
    const problem = state ?? deadLetter ?? full ?? intake.problem
    return problem === undefined ? ['active', null] : ['blocked', problem]
  }

  #now(): number {
    return Math.floor(this.#epochMs + this.#host.clock.mono())
  }

  /** Frees the events that wait for the sink. They are read again when it can take one. */
  #park(): void {
    this.isParked = true
    this.intake.suspend()
    this.delivery.dropWindow()
    this.#window?.resize(this.delivery.windowBytes)
    if (!this.validateRights()) this.intake.update()
  }

  #poll(): void {
    if (this.#isStopped) return
    this.#window?.resize(this.delivery.windowBytes)
    if (this.ledger.paused !== null) return
    const now = this.#now()
    this.isParked &&= !this.delivery.hasDemand(now)
    const dueAt = this.delivery.poll(now, this.#resources.requestsMaxFor(this.#connections))
    this.#countConnections()
    this.intake.onCapacity()
    if (dueAt >= this.#dueAt) return
    const wake = () => {
      this.#dueAt = Number.POSITIVE_INFINITY
      this.#poll()
    }
    this.#dueAt = dueAt
    this.#timers.due?.cancel()
    this.#timers.due = this.#host.clock.after(dueAt - now, wake, 'push-due')
  }

  /** A retry that still reads its record has no connection yet, and an idle connection has no request. */
  #countConnections(): void {
    const count = Math.max(this.delivery.requests, this.courier.connections)
    this.#resources.connections += count - this.#connections
    this.#connections = count
  }

  /** The record of a saved retry is not in the window, and must wait for room before it is read. */
  async #withMemoryFor(task: DeliveryTask, work: () => Promise<void>): Promise<void> {
    if (task.cursor) return work()
    const lease = this.#memory.lease(this.definition.principal.user)
    if (task.record) lease.resize(task.bytes)
    // Reading it from the log makes a copy. A signal of its own avoids Node's warning about many listeners.
    else if (
      !lease.tryResize(2 * task.bytes) &&
      !(await lease.acquire(2 * task.bytes, AbortSignal.any([this.#stopping.signal])))
    )
      return
    await work().finally(() => lease.resize(0))
  }

  async #send(task: DeliveryTask): Promise<void> {
    const { delivery, ledger } = this
    try {
      task.record ??= await this.progress.readRecord(task)
      if (this.#isStopped) return
      const event = { place: task.place, record: task.record }
      const response = await (this.#mayRead(task) && this.courier.send(event, task.attempts + 1))
      if (this.#isStopped) return
      if (response && response.status === GONE) this.pause(`the sink responded with ${GONE} Gone`)
      if (!response || response.status === GONE) delivery.unsent(task, this.#now())
      else {
        const isAccepted = response.status >= 200 && response.status < 300
        ledger.counts[isAccepted ? 'delivered' : 'failedAttempts']++
        if (!isAccepted) this.#problems.sink = failureTextOf(response.status, response.text)
        const wasOpen = delivery.breaker.isOpen
        delivery.responded(task, response, this.#now())
        if (delivery.breaker.isOpen && !wasOpen) this.#logOutage()
      }
    } catch (error) {
      if (this.#isStopped) return
      this.#problems.state = `an event cannot be sent: ${apiFailureOf(error, this.#host).message}`
      delivery.postpone(task, this.#now())
    }
    this.proceed()
  }

  #logOutage(): void {
    // The sink's own words stay out of the log, because they may repeat an event.
    const fields = { event: 'push-circuit-open', subscription: this.name }
    this.#host.logger.warn(
      fields,
      `the sink of the subscription ${this.name} is failing, so its events are held back`,
    )
  }

  /** Returns whether the subscription's user may read an event, and pauses otherwise. */
  #mayRead({ place }: DeliveryTask): boolean {
    const right = onTopic(place.topic, AclOperation.READ)
    const { principal } = this.definition
    if (this.#host.auth.allows(principal, right)) return true
    this.pause(this.validateRights() ?? accessDeniedTextOf(right, principal))
    return false
  }

  async #bury(task: DeliveryTask): Promise<void> {
    const topic = this.definition.spec.deadLetterTopic
    const write = async () => {
      if (topic === null) return
      // The event may be from a topic that the subscription had under an earlier user.
      if (!this.#mayRead(task))
        throw new KafkaError('TOPIC_AUTHORIZATION_FAILED', `the user may not read ${task.place.topic}`)
      task.record ??= await this.progress.readRecord(task)
      await this.courier.bury(task, topic)
    }
    const failure = await write().catch(error => apiFailureOf(error, this.#host))
    if (this.#isStopped) return
    this.#problems.deadLetter = failure
      ? `a dead letter cannot be written to ${topic}: ${failure.message}`
      : undefined
    if (failure) {
      const fields = { event: 'push-dead-letter-failed', subscription: this.name }
      const text = `the subscription ${this.name} is retaining an event, because ${this.#problems.deadLetter}`
      this.#host.logger.limited(`push-dead-letter ${this.name}`, fields, text)
    } else {
      this.ledger.counts[topic === null ? 'dropped' : 'deadLetters']++
      this.#givenUp.add(topic, `${task.place.topic}-${task.place.partition}@${task.offset}`)
    }
    this.delivery.buried(task, !failure, this.#now())
    this.proceed()
  }

  #logGivenUp(topic: string | null, records: number, places: string): void {
    const fate = topic === null ? 'without dead letters' : `with dead letters in ${topic}`
    const fields = { event: 'push-events-given-up', subscription: this.name, records }
    this.#host.logger.warn(fields, `the subscription ${this.name} gave up on ${places}, ${fate}`)
  }

  #onWriteResult(error: unknown): void {
    if (this.#isStopped) return
    this.#problems.state =
      error === undefined
        ? undefined
        : `the progress cannot be saved: ${apiFailureOf(error, this.#host).message}`
    this.#poll()
  }

  /** Copies the positions to a consumer group, only so that Kafka's tools show the backlog. */
  #commit(): void {
    const exists = ({ topic }: { topic: string }) => this.#host.unchecked.findTopic(topic) !== undefined
    const offsets = this.intake
      .liveCursors()
      .filter(exists)
      .map(cursor => ({ topic: cursor.topic, partition: cursor.partition, offset: positionOf(cursor) }))
    const text = offsets.map(({ offset }) => offset).join()
    if (this.#committing || text === this.#committed) return
    this.#committed = text
    this.#committing = withPrincipalClient(this.#host, this.definition.principal, async client => {
      this.#committer = client
      if (!this.#isStopped) await commitOffsets(client, subscriptionGroupOf(this.name), offsets)
    })
      .catch(() => {
        this.#committed = ''
      })
      .finally(() => {
        this.#committing = undefined
      })
  }
}

function policyOf({ spec }: SubscriptionDefinition, host: BusHost): DeliveryPolicy {
  const { retry, concurrency, rate, ordering } = spec
  const retriesMax = host.settings.value(RETRIES_MAX)
  return {
    scheduleMs: retry.map(durationMsOf),
    concurrency,
    rate,
    isOrdered: ordering === 'partition',
    retriesMax,
  }
}
