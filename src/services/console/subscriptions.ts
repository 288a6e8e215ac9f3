/**
 * The routes for subscriptions and mirrors. Each calls the event bus as the caller, so the bus checks all
 * rights, fields and limits. Only the response that creates a subscription has its secret.
 */
import * as v from 'valibot'
import { HttpError } from '../../base/http/http.ts'
import { urlPath } from '../../base/http/url-path.ts'
import { apiError } from '../api/failure.ts'
import {
  type DescribedAttempt,
  type DescribedSubscription,
  EventBus,
  type ListedMirror,
} from '../bus/contract.ts'
import { LISTING, pageOf } from './listing.ts'
import { type ConsoleCall, route } from './route.ts'

const name = v.pipe(v.string(), v.nonEmpty())
const NAMED = { input: v.strictObject({ name }), right: 'delegated' } as const

export const consoleSubscriptionRoutes = {
  'GET /subscriptions': route({
    summary: 'Lists the subscriptions that the caller can see, with their states.',
    input: v.strictObject(LISTING),
    right: 'delegated',
    async serve(listing, call) {
      const all = await ask<{ subscriptions: DescribedSubscription[] }>(call, 'GET', '/subscriptions')
      return pageOf(all.subscriptions, listing, one => one.name)
    },
  }),

  'GET /mirrors': route({
    summary: 'Lists the mirrors that the caller can see.',
    input: v.strictObject(LISTING),
    right: 'delegated',
    async serve(listing, call) {
      const { mirrors } = await ask<{ mirrors: ListedMirror[] }>(call, 'GET', '/mirrors')
      return pageOf(mirrors, listing, one => one.name)
    },
  }),

  'GET /subscription': route({
    summary: 'Describes a subscription.',
    ...NAMED,
    serve: ({ name }, call) => ask<DescribedSubscription>(call, 'GET', urlPath`/subscriptions/${name}`),
  }),

  'GET /subscription/attempts': route({
    summary: 'Returns the recent delivery attempts of a subscription, newest first.',
    ...NAMED,
    serve: ({ name }, call) =>
      ask<{ attempts: DescribedAttempt[] }>(call, 'GET', urlPath`/subscriptions/${name}/attempts`),
  }),

  'POST /subscriptions': route({
    summary:
      'Creates a subscription and returns its secret. Unlike the event bus API, it never replaces one.',
    input: v.strictObject({
      name,
      topics: v.array(v.string()),
      sink: v.string(),
      filters: v.optional(v.unknown()),
      from: v.optional(v.string()),
      format: v.optional(v.string()),
      ordering: v.optional(v.string()),
    }),
    right: 'delegated',
    async serve({ name, ...spec }, call) {
      const place = urlPath`/subscriptions/${name}`
      if (await ask<object>(call, 'GET', place).catch(unlessMissing))
        throw apiError(409, 'SUBSCRIPTION_EXISTS', `subscription ${name} already exists`)
      const { secret } = await ask<DescribedSubscription>(call, 'PUT', place, spec)
      return { secret }
    },
  }),

  'POST /subscription/action': route({
    summary: 'Pauses or resumes a subscription, runs its retries now, or redrives its dead letters.',
    input: v.strictObject({ name, action: v.picklist(['pause', 'resume', 'retry', 'redrive']) }),
    right: 'delegated',
    serve: ({ name, action }, call) =>
      ask<DescribedSubscription>(call, 'POST', urlPath`/subscriptions/${name}/${action}`),
  }),

  'POST /subscription/test': route({
    summary: 'Sends a test event to the sink, and returns the attempt.',
    ...NAMED,
    serve: ({ name }, call) => ask<DescribedAttempt>(call, 'POST', urlPath`/subscriptions/${name}/test`),
  }),

  'DELETE /subscription': route({
    summary: 'Deletes a subscription and its pending retries. Its dead letters are kept.',
    ...NAMED,
    serve: ({ name }, call) => ask(call, 'DELETE', urlPath`/subscriptions/${name}`),
  }),
}

async function ask<Result = void>(
  call: ConsoleCall,
  method: string,
  path: string,
  body?: object,
): Promise<Result> {
  const bus = await call.host.use(EventBus, call)
  return bus.request(method, path, body)
}

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof HttpError) || error.response.status !== 404) throw error
}
