/**
 * The worker of one subscription, on the broker that owns it. It serves the requests that read or change the
 * subscription, and has a `SubscriptionRunner` while the subscription exists.
 *
 * Invariants:
 * - Only a user who may read all its topics changes a subscription, or sees the responses of its sink.
 * - A PUT makes its sender the user of the subscription. So nobody chooses a sink for another user's rights.
 * - A change is durable before it is confirmed.
 */
import { waitAtMost } from '../../../base/clock.ts'
import { partitionsOf } from '../../../client/cluster-view.ts'
import { deleteGroup } from '../../../client/groups.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { offsetsAt, readBounds } from '../../../client/offsets.ts'
import { topicPartitionKey } from '../../../client/topic-partition.ts'
import { waitForMetadata } from '../../../client/topics.ts'
import { AclOperation } from '../../../security/acl.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { sourceOfUser } from '../../../security/credentials.ts'
import type { SavedSubscription } from '../../../tiering/format/cluster-snapshot.ts'
import { apiError } from '../../api/failure.ts'
import { onGroup, onTopic, requireRights } from '../../api/rights.ts'
import { type Bus, type BusHost, withPrincipalClient } from '../core/context.ts'
import { notFound } from '../state/worker-calls.ts'
import type { WorkerState } from '../state/worker-state.ts'
import type { WorkerKind } from '../state/worker-supervisor.ts'
import { remainingOf } from './cursor.ts'
import {
  type FullSubscriptionSpec,
  rightsToChange,
  rightsToDeliver,
  type SubscriptionDefinition,
  subscriptionGroupOf,
} from './definition.ts'
import { isWhole, type JobKind, planJob } from './job.ts'
import type { DeliveryAttempt, ReplayRange, SubscriptionView } from './schemas.ts'
import { newWebhookSecret } from './signature.ts'
import { isHiddenSink } from './sink-secret.ts'
import { firstProgress, RETRY } from './subscription-progress.ts'
import { SubscriptionRunner } from './subscription-runner.ts'
import { type SubscriptionSnapshot, subscriptionSnapshotOf } from './subscription-snapshot.ts'

const OLD_SECRET_MS = 86_400_000
/** The time for which a GET waits for the ends of the partitions. After it, the backlog is the last known. */
const SURVEY_MS = 1_000

export const subscriptionKind: WorkerKind<SubscriptionWorker> = {
  name: 'subscription',
  start: (bus, store) => new SubscriptionWorker(bus, store),
}

export class SubscriptionWorker {
  readonly name: string
  runner: SubscriptionRunner | undefined
  readonly #bus: Bus
  readonly #host: BusHost
  readonly #store: WorkerState
  #test: Promise<DeliveryAttempt> | undefined
  #isStopped = false

  constructor(bus: Bus, store: WorkerState) {
    this.name = store.name
    this.#bus = bus
    this.#host = bus.host
    this.#store = store
    this.#run()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.runner?.stop()
  }

  isVisibleTo(principal: Principal): boolean {
    return (
      this.runner !== undefined && this.#host.auth.allows(principal, onGroup(subscriptionGroupOf(this.name)))
    )
  }

  view(): SubscriptionView {
    const runner = this.#require()
    const { headers, ...spec } = runner.definition.spec
    const { user } = runner.definition.principal
    return { name: this.name, ...spec, headerNames: Object.keys(headers), user, status: runner.status() }
  }

  /** Like `view`, for any user who may see the subscription. Chat services put their secret in the URL. */
  viewFor(principal: Principal): SubscriptionView {
    const rights = rightsToChange(this.name, this.#require().definition.spec)
    const view = this.view()
    if (rights.every(right => this.#host.auth.allows(principal, right))) return view
    return { ...view, sink: new URL(view.sink).origin }
  }

  async describe(principal: Principal): Promise<SubscriptionView> {
    await waitAtMost(this.#host.clock, SURVEY_MS, this.#require().survey(), 'push-survey')
    return this.viewFor(principal)
  }

  async put(principal: Principal, spec: FullSubscriptionSpec): Promise<SubscriptionView> {
    const old = this.runner && this.#requireFor(principal).definition
    requireRights(rightsToDeliver(this.name, spec), { host: this.#host, principal })
    if (old && old.spec.ordering !== spec.ordering)
      throw apiError(
        409,
        'ORDERING_IS_FIXED',
        `ordering: cannot be changed from ${old.spec.ordering} without deleting the subscription`,
      )
    const starts = await withPrincipalClient(this.#host, principal, client => startsOf(client, spec, old))
    const secret = old?.secret ?? newWebhookSecret(this.#host.random)
    const lack = this.runner?.validateRights()
    await this.#define({ ...old, spec, principal, starts, secret })
    // The new definition has all its rights. A pause for any other reason still stands.
    if (lack && this.runner?.ledger.paused === lack) await this.resume(principal)
    return { ...this.view(), ...(!old && { secret }) }
  }

  save(withSecrets: boolean): SavedSubscription | undefined {
    const { runner } = this
    return (
      runner &&
      subscriptionSnapshotOf(runner, {
        withSecrets,
        canLogIn: this.#host.auth.canLogIn(runner.definition.principal),
      })
    )
  }

  /** Begins at the positions of a snapshot. It can be repeated, and replaces nothing. */
  async restore(
    { positions, fields }: SubscriptionSnapshot,
    spec: FullSubscriptionSpec,
  ): Promise<{ paused: string | null }> {
    const host = this.#host
    const offsets = new Map(positions.map(one => [topicPartitionKey(one), one.offset]))
    const starts: Record<string, number[]> = {}
    for (const topic of spec.topics) {
      const image = host.unchecked.findTopic(topic)
      if (!image)
        throw apiError(
          503,
          'UNKNOWN_TOPIC_OR_PARTITION',
          `${topic} is not yet known to all brokers: try again`,
        )
      starts[image.topicId] = image.partitions.map(
        (_, partition) => offsets.get(topicPartitionKey({ topic, partition })) ?? 0,
      )
    }
    if (this.runner && JSON.stringify(this.runner.definition.starts) !== JSON.stringify(starts))
      throw apiError(
        409,
        'SUBSCRIPTION_EXISTS',
        'a subscription with this name exists and may have started after the restored events: delete it',
      )
    if (!this.runner) {
      const { principal: user, canLogIn, paused, secret = newWebhookSecret(host.random) } = fields
      // A restored user has a new id.
      const userId =
        canLogIn && user.userId !== undefined
          ? host.auth.userIdOf(user.user, sourceOfUser(user.userId))
          : user.userId
      const definition: SubscriptionDefinition = { spec, principal: { ...user, userId }, starts, secret }
      await this.#store.write([
        { item: 'definition', fields: definition },
        { item: 'progress', fields: firstProgress(paused) },
      ])
      this.#run()
    }
    const runner = this.#require()
    return { paused: runner.ledger.paused ?? runner.validateRights() ?? null }
  }

  async delete(principal: Principal): Promise<void> {
    await this.#requireFor(principal).stop()
    try {
      // The definition goes last, so that a new subscription of this name inherits no retries.
      await this.#store.clear(RETRY)
      await this.#store.clear()
    } finally {
      this.#run()
    }
    // The group only shows the backlog. If the user may not delete it, its offsets expire.
    await withPrincipalClient(this.#host, principal, client =>
      deleteGroup(client, subscriptionGroupOf(this.name)),
    ).catch(() => {})
  }

  pause(principal: Principal): Promise<SubscriptionView> {
    const runner = this.#requireFor(principal)
    runner.pause(`the user ${principal.user} paused it`)
    return this.#confirm(runner)
  }

  resume(principal: Principal): Promise<SubscriptionView> {
    const runner = this.#requireFor(principal)
    const lack = runner.validateRights()
    if (lack) {
      const remedy =
        'to deliver with your own permissions, PUT it again (loggerhead subscription create --replace)'
      throw apiError(409, 'USER_LACKS_RIGHTS', `${lack}: ${remedy}`)
    }
    if (isHiddenSink(runner.definition.spec.sink)) {
      const remedy = 'PUT it again (loggerhead subscription create --replace)'
      throw apiError(409, 'SINK_IS_MISSING', `it was restored without the URL of its sink: ${remedy}`)
    }
    runner.ledger.paused = null
    runner.delivery.breaker.nextAt = 0
    return this.#confirm(runner)
  }

  retry(principal: Principal): SubscriptionView {
    this.#requireFor(principal).hurry()
    return this.view()
  }

  async rotateSecret(principal: Principal): Promise<{ secret: string }> {
    const { definition } = this.#requireFor(principal)
    const secret = newWebhookSecret(this.#host.random)
    const oldSecret = { secret: definition.secret, until: this.#host.clock.wall() + OLD_SECRET_MS }
    await this.#define({ ...definition, secret, oldSecret })
    return { secret }
  }

  attempts(principal: Principal): DeliveryAttempt[] {
    return this.#requireFor(principal).courier.attempts()
  }

  /** Callers share a test that is under way, so that they cannot flood the sink. */
  test(principal: Principal): Promise<DeliveryAttempt> {
    const { courier } = this.#requireFor(principal)
    this.#test ??= courier.test().finally(() => {
      this.#test = undefined
    })
    return this.#test
  }

  async startJob(principal: Principal, kind: JobKind, range: ReplayRange): Promise<SubscriptionView> {
    const runner = this.#requireFor(principal)
    const { ledger, delivery, definition, intake } = runner
    if (remainingOf(intake.jobCursors()) > 0)
      throw apiError(
        409,
        'JOB_IN_PROGRESS',
        `a ${ledger.job!.kind} is in progress: wait for it, or cancel it`,
      )
    const topics =
      kind === 'replay' ? definition.spec.topics : [this.#requireDeadLetters(principal, definition)]
    const cursors = await withPrincipalClient(this.#host, principal, client =>
      planJob(client, runner, kind, topics, range),
    )
    for (const { id, source } of delivery.cursors.values()) if (source === kind) delivery.cursors.delete(id)
    for (const cursor of cursors) delivery.cursors.set(cursor.id, cursor)
    ledger.job = { kind, total: remainingOf(cursors) }
    if (kind === 'redrive') ledger.isRedriveWhole = isWhole(range)
    return this.#confirm(runner)
  }

  cancelJob(principal: Principal): Promise<SubscriptionView> {
    const runner = this.#requireFor(principal)
    const cursors = runner.intake.jobCursors()
    runner.delivery.rewind(cursors)
    for (const cursor of cursors) cursor.end = 0
    return this.#confirm(runner)
  }

  #run(): void {
    const definition = this.#store.get<SubscriptionDefinition>('definition')
    this.runner =
      definition && !this.#isStopped ? new SubscriptionRunner(this.#bus, this.#store, definition) : undefined
  }

  async #define(definition: SubscriptionDefinition): Promise<void> {
    await this.#store.write([{ item: 'definition', fields: definition }])
    if (this.runner) this.runner.configure(definition)
    else this.#run()
  }

  /** Lets a change of the progress take effect, and makes it durable. */
  async #confirm(runner: SubscriptionRunner): Promise<SubscriptionView> {
    runner.watch()
    await runner.progress.write()
    return this.view()
  }

  #require(): SubscriptionRunner {
    if (this.runner) return this.runner
    if (this.#isStopped)
      throw apiError(503, 'NOT_LEADER_OR_FOLLOWER', 'the subscription has moved: try again')
    throw notFound(subscriptionKind.name, this.name)
  }

  #requireFor(principal: Principal): SubscriptionRunner {
    const runner = this.#require()
    requireRights(rightsToChange(this.name, runner.definition.spec), { host: this.#host, principal })
    return runner
  }

  /** Returns the topic of the dead letters. Both the caller and the subscription's user must read it. */
  #requireDeadLetters(caller: Principal, { spec, principal: user }: SubscriptionDefinition): string {
    const [host, topic] = [this.#host, spec.deadLetterTopic]
    if (topic === null) throw apiError(409, 'NO_DEAD_LETTERS', 'the subscription has no deadLetterTopic')
    for (const principal of [caller, user])
      requireRights([onTopic(topic, AclOperation.READ)], { host, principal })
    if (!host.unchecked.findTopic(topic))
      throw apiError(409, 'NO_DEAD_LETTERS', `there are no dead letters, because ${topic} does not exist`)
    return topic
  }
}

/** Resolves `from` for the topics that a subscription does not have yet. */
async function startsOf(
  client: KafkaClient,
  { topics, from }: FullSubscriptionSpec,
  old: SubscriptionDefinition | undefined,
): Promise<SubscriptionDefinition['starts']> {
  // This broker may hear of a new topic later than the one that has taken the request.
  await waitForMetadata(client, topics, ({ errorCode }) => errorCode === 0)
  const starts = topics.map(async topic => {
    const view = await client.requireTopic(topic)
    if (view.isInternal) throw apiError(400, 'INVALID_REQUEST', `topics: ${topic} is an internal topic`)
    if (old?.spec.topics.includes(topic)) return [view.topicId, old.starts[view.topicId] ?? []]
    const bounds = await readBounds(client, partitionsOf([view]), 'read-committed')
    if (from === 'earliest' || from === 'latest')
      return [view.topicId, bounds.map(({ start, end }) => (from === 'latest' ? end : start))]
    return [view.topicId, await offsetsAt(client, bounds, { at: 'time', timeMs: Date.parse(from) })]
  })
  return Object.fromEntries(await Promise.all(starts))
}
