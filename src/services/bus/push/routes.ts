/**
 * The routes of subscriptions. Any broker takes a request, checks what needs no state, and passes it on to
 * the subscription's owner. The right on the group comes first, so a stranger cannot find out which exist.
 */
import * as v from 'valibot'
import { isFairShare } from '../../../base/owner-quota.ts'
import { AclOperation } from '../../../security/acl.ts'
import { ownerOf, type Principal } from '../../../security/authorizer.ts'
import { apiError } from '../../api/failure.ts'
import { onGroup } from '../../api/rights.ts'
import type { RouteResponse } from '../../api/route.ts'
import { jsonResponse } from '../../router.ts'
import { reportLimit } from '../core/context.ts'
import type { RemoteMethod } from '../core/remote.ts'
import { type BusCall, route } from '../core/route.ts'
import { EventFilter } from '../events/event-filter.ts'
import { workerCall, workerList } from '../state/worker-calls.ts'
import { hasLoop } from './dead-letter.ts'
import { type FullSubscriptionSpec, rightsToDeliver, subscriptionGroupOf } from './definition.ts'
import { PushResources } from './resources.ts'
import {
  attemptSchema,
  type ReplayRange,
  rangeSchema,
  specSchema,
  subscriptionName,
  subscriptionSchema,
} from './schemas.ts'
import { validateSinkHeaders } from './sink-request.ts'
import type { SubscriptionSnapshot } from './subscription-snapshot.ts'
import { type SubscriptionWorker, subscriptionKind } from './subscription-worker.ts'
import { TEST_MS_MAX } from './webhook-dispatcher.ts'
import { checkSink, clusterAddresses } from './webhook-sender.ts'

const SUBSCRIPTIONS_MAX = 'loggerhead.events.push.subscriptions.max'
/** The average number of partitions that a subscription may read. Each takes about 3 kB of memory. */
const PARTITIONS_EACH = 100
const named = v.strictObject({ name: subscriptionName })
const VIEW = { description: 'The subscription with its status.', schema: subscriptionSchema }

type Asker = Pick<BusCall, 'bus' | 'host' | 'principal'>

interface Asked<Body = undefined> {
  readonly principal: Principal
  readonly body: Body
}

const put = workerCall(
  subscriptionKind,
  'put',
  { access: 'create' },
  (one, { principal, body }: Asked<FullSubscriptionSpec>) => one.put(principal, body),
)
const list = workerList(subscriptionKind, 'list', (one, { principal }: { principal: Principal }) =>
  one.isVisibleTo(principal) ? one.viewFor(principal) : undefined,
)
const flows = workerList(subscriptionKind, 'flows', ({ name, runner }) => {
  if (!runner) return undefined
  const { spec, principal } = runner.definition
  return { name, user: principal.user, topics: spec.topics, deadLetterTopic: spec.deadLetterTopic }
})
export const saveSubscriptions = workerList(
  subscriptionKind,
  'save',
  (one, input: { withSecrets: boolean }) => one.save(input.withSecrets),
)
const restore = workerCall(
  subscriptionKind,
  'restore',
  { access: 'create' },
  (one, input: { saved: SubscriptionSnapshot; spec: FullSubscriptionSpec }) =>
    one.restore(input.saved, input.spec),
)

/** A route that the owner serves. Its only response has `status`, and by default the subscription. */
interface Action<Body> {
  readonly summary: string
  readonly body?: v.GenericSchema<unknown, Body>
  readonly status?: number
  readonly response?: RouteResponse
  /** The right on the group. The default is READ. */
  readonly operation?: number
  readonly isRead?: boolean
  serve(subscription: SubscriptionWorker, principal: Principal, body: Body): Promise<object> | object
}

function action<Body = undefined>(method: string, definition: Action<Body>) {
  const {
    serve,
    status = 200,
    response = VIEW,
    operation = AclOperation.READ,
    isRead,
    ...declared
  } = definition
  const options = { access: isRead ? 'read' : 'change', timeoutMs: TEST_MS_MAX + 5_000 } as const
  const remote = workerCall(
    subscriptionKind,
    method,
    options,
    async (one, { principal, body }: Asked<Body>) => serve(one, principal, body),
  )
  const served = route({
    ...declared,
    input: named,
    right: ({ name }) => [onGroup(subscriptionGroupOf(name), operation)],
    responses: { [status]: response },
    async serve({ name }, call, body: Body) {
      const output = await remote.call(call.bus, name, { principal: call.principal, body })
      return status === 204 ? { status } : jsonResponse(status, output)
    },
  })
  return { ...served, remote }
}

const actions = {
  'GET /subscriptions/:name': action('describe', {
    summary: 'Describes a subscription.',
    operation: AclOperation.DESCRIBE,
    isRead: true,
    serve: (one, principal) => one.describe(principal),
  }),
  'DELETE /subscriptions/:name': action('delete', {
    summary: 'Deletes a subscription and its pending retries. Its dead letters are kept.',
    status: 204,
    response: { description: 'The subscription is deleted.' },
    serve: (one, principal) => one.delete(principal).then(() => ({})),
  }),
  'POST /subscriptions/:name/pause': action('pause', {
    summary: 'Pauses delivery. The events stay in their topics.',
    serve: (one, principal) => one.pause(principal),
  }),
  'POST /subscriptions/:name/resume': action('resume', {
    summary: 'Resumes delivery.',
    serve: (one, principal) => one.resume(principal),
  }),
  'POST /subscriptions/:name/retry': action('retry', {
    summary: 'Runs all pending retries now, and ends the backoff for a failed sink.',
    serve: (one, principal) => one.retry(principal),
  }),
  'POST /subscriptions/:name/replay': action('replay', {
    summary: 'Replays a range of events from the topics.',
    body: rangeSchema,
    status: 202,
    serve: (one, principal, range: ReplayRange) => one.startJob(principal, 'replay', range),
  }),
  'POST /subscriptions/:name/redrive': action('redrive', {
    summary: 'Redelivers dead letters, to this subscription only.',
    body: rangeSchema,
    status: 202,
    serve: (one, principal, range: ReplayRange) => one.startJob(principal, 'redrive', range),
  }),
  'DELETE /subscriptions/:name/job': action('cancel', {
    summary: 'Cancels a replay or a redrive.',
    serve: (one, principal) => one.cancelJob(principal),
  }),
  'POST /subscriptions/:name/test': action('test', {
    summary: 'Sends one event of the type loggerhead.test to the sink.',
    response: { description: 'The attempt, whether or not it succeeded.', schema: attemptSchema },
    isRead: true,
    serve: (one, principal) => one.test(principal),
  }),
  'GET /subscriptions/:name/attempts': action('attempts', {
    summary: 'Lists the last 100 delivery attempts of the broker that runs the subscription.',
    response: {
      description: 'The attempts, newest first.',
      schema: v.object({ attempts: v.array(attemptSchema) }),
    },
    isRead: true,
    serve: (one, principal) => ({ attempts: one.attempts(principal) }),
  }),
  'POST /subscriptions/:name/secret': action('rotate', {
    summary: 'Rotates the secret. Requests are also signed with the old one for a day.',
    response: {
      description: 'The new secret. It is shown only once.',
      schema: v.object({ secret: v.string() }),
    },
    serve: (one, principal) => one.rotateSecret(principal),
  }),
}

export const subscriptionRoutes = {
  'GET /subscriptions': route({
    summary: 'Lists the subscriptions that the caller may describe.',
    right: 'filtered',
    responses: {
      200: {
        description: 'The subscriptions, sorted by name.',
        schema: v.object({ subscriptions: v.array(subscriptionSchema) }),
      },
    },
    async serve(_, { bus, principal }) {
      const views = await list.call(bus, { principal })
      return jsonResponse(200, { subscriptions: views.sort((a, b) => (a.name < b.name ? -1 : 1)) })
    },
  }),
  'PUT /subscriptions/:name': route({
    summary:
      'Creates a subscription, or replaces its fields. Delivery then runs with the permissions of the ' +
      'caller.',
    input: named,
    body: specSchema,
    right: ({ name }, fields) => rightsToDeliver(name, fullSpecOf(name, fields)),
    responses: {
      200: VIEW,
      201: { ...VIEW, description: 'The new subscription. Its secret is shown only once.' },
    },
    async serve({ name }, call, fields) {
      const spec = fullSpecOf(name, fields)
      await checkSpec(name, spec, call)
      const view = await put.call(call.bus, name, { principal: call.principal, body: spec })
      return jsonResponse(view.secret === undefined ? 200 : 201, view)
    },
  }),
  ...actions,
}

export const subscriptionRemotes: readonly RemoteMethod[] = [
  clusterAddresses,
  put,
  list,
  flows,
  saveSubscriptions,
  restore,
  ...Object.values(actions).map(({ remote }) => remote),
]

/**
 * Creates a subscription of a lost cluster, within the rules for a PUT. Returns a sentence about its state.
 */
export async function restoreSubscription(bus: BusCall['bus'], saved: SubscriptionSnapshot): Promise<string> {
  const { name, fields } = saved
  const spec = fullSpecOf(name, fields.spec)
  await checkSpec(name, spec, { bus, host: bus.host, principal: fields.principal })
  const { paused } = await restore.call(bus, name, { saved, spec })
  return paused === null ? 'it is running' : `it is paused, because ${paused}`
}

function fullSpecOf(
  name: string,
  { deadLetterTopic = `dlq.${name}`, ...fields }: v.InferOutput<typeof specSchema>,
): FullSubscriptionSpec {
  return { ...fields, topics: [...new Set(fields.topics)], deadLetterTopic }
}

async function checkSpec(name: string, spec: FullSubscriptionSpec, call: Asker): Promise<void> {
  const { bus, host } = call
  const check = (field: string, problem: string | undefined) => {
    if (problem) throw apiError(400, 'INVALID_REQUEST', `${field}: ${problem}`)
  }
  check('headers', validateSinkHeaders(spec.headers))
  check('filters', await new EventFilter(spec.filters, bus.part(PushResources).thread).validate())
  check('sink', await checkSink(bus, spec.sink))
  if (spec.deadLetterTopic?.startsWith('__'))
    check('deadLetterTopic', 'names that start with __ are reserved for internal topics')
  const unknown = spec.topics.find(topic => !host.unchecked.findTopic(topic))
  if (unknown)
    throw apiError(404, 'UNKNOWN_TOPIC_OR_PARTITION', `topics: there is no topic ${unknown}: create it first`)
  const all = await flows.call(bus, {})
  const others = all.filter(other => other.name !== name)
  if (hasLoop(spec, others))
    check(
      'deadLetterTopic',
      'the subscription would read its own dead letters, directly or through another one',
    )
  requireRoom(call, [{ ...spec, user: call.principal.user }, ...others], all)
}

type Readers = readonly { readonly topics: readonly string[]; readonly user: string }[]

/**
 * Refuses a change that leads beyond the caller's share of the limit, unless it needs no more room than
 * before.
 */
function requireRoom({ host, principal }: Asker, after: Readers, before: Readers): void {
  const most = host.settings.value(SUBSCRIPTIONS_MAX)
  const own = after.filter(({ user }) => user === ownerOf(principal.user))
  const fits = (sizeOf: (readers: Readers) => number, limit: number) =>
    sizeOf(after) <= sizeOf(before) || isFairShare(sizeOf(own), limit - sizeOf(after))
  const partitionsOf = (all: Readers) =>
    all
      .flatMap(({ topics }) => topics)
      .reduce((sum, topic) => sum + (host.unchecked.findTopic(topic)?.partitions.length ?? 0), 0)
  const partitionsMax = most * PARTITIONS_EACH
  const isTooWide = !fits(partitionsOf, partitionsMax)
  if (!isTooWide && fits(all => all.length, most)) return
  const problem = isTooWide
    ? `subscriptions are limited to ${partitionsMax} partitions in total`
    : 'there are too many subscriptions'
  throw apiError(409, 'TOO_MANY_SUBSCRIPTIONS', reportLimit(host, SUBSCRIPTIONS_MAX, problem, 'delete one'))
}
