/**
 * The routes for browsers: a stream of Server-Sent Events, and the tickets with which `EventSource` logs in.
 *
 * Invariant: `EventSource` gives up for good after any status but 200. So it gets another one only if trying
 * again cannot help.
 */
import * as v from 'valibot'
import { type HttpRequest, type HttpResponse, pathOf, queryOf } from '../../../base/http/http.ts'
import { OffsetSpec } from '../../../client/offsets.ts'
import { AclOperation } from '../../../security/acl.ts'
import { apiError } from '../../api/failure.ts'
import { integerBetween, topicName } from '../../api/input.ts'
import { onTopic } from '../../api/rights.ts'
import { jsonResponse } from '../../router.ts'
import type { HostAuth, ServiceHost } from '../../service.ts'
import { route } from '../core/route.ts'
import { filtersSchema } from '../events/event-filter.ts'
import { parseEventId } from '../events/stream-position.ts'
import { SseStream, type StreamStart } from './sse-stream.ts'
import { SseStreams } from './sse-streams.ts'
import { noticeOf } from './stream-entries.ts'

const TYPE = 'text/event-stream'
const HEADERS = { 'content-type': TYPE, 'cache-control': 'no-store', 'x-accel-buffering': 'no' }
/** A client waits between once and twice this time before it reconnects, so that not all come together. */
const RETRY_MS = 1_000

export const streamRoutes = {
  'GET /topics/:topic/stream': route({
    summary: 'Streams a topic as Server-Sent Events. The Last-Event-ID header overrides from.',
    input: v.strictObject({
      topic: topicName,
      from: v.optional(
        v.pipe(v.string(), v.description('earliest, latest, a time such as 2030-01-31T12:00:00Z, or an id')),
        'latest',
      ),
      filter: v.optional(
        v.pipe(
          v.string(),
          v.description('A list of conditions in JSON.'),
          v.parseJson(undefined, 'this is not valid JSON'),
          filtersSchema,
        ),
      ),
      ticket: v.optional(v.string()),
    }),
    responses: { 200: { description: 'One CloudEvent in JSON for each committed record.', type: TYPE } },
    authenticate,
    right: ({ topic }) => [onTopic(topic, AclOperation.READ)],
    async serve({ topic, from, filter: conditions = [] }, call): Promise<HttpResponse> {
      const { bus, host, request } = call
      const start = startOf(request.header('last-event-id'), from)
      const stream = new SseStream(call, {
        topic,
        conditions,
        authenticate: () => authenticate(request, host.auth),
      })
      const leave = bus.part(SseStreams).admit(call.principal)
      try {
        const opening = await stream.locate(start)
        const fault = await stream.filter.validate()
        if (fault) throw apiError(400, 'INVALID_REQUEST', `filter: ${fault}`)
        return {
          status: 200,
          headers: HEADERS,
          body: write =>
            write(retryLine(host) + opening)
              .then(() => stream.run(write))
              .finally(leave),
        }
      } catch (error) {
        leave()
        throw error
      }
    },
    respondToFailure(failure, { header }, host): HttpResponse | undefined {
      // A topic that a client has followed before may be about to be created again.
      const mayPass =
        failure.status >= 500 || failure.status === 429 || (failure.status === 404 && header('last-event-id'))
      if (!mayPass || !header('accept')?.includes(TYPE)) return undefined
      return { status: 200, headers: HEADERS, body: retryLine(host) + noticeOf('failure', failure) }
    },
  }),

  'POST /tickets': route({
    summary: 'Returns a ticket that lets a browser stream one topic with the permissions of the caller.',
    body: v.strictObject({
      topic: topicName,
      seconds: v.optional(integerBetween(1, 86_400), 900),
    }),
    responses: {
      200: { description: 'The ticket.', schema: v.object({ ticket: v.string(), expires: v.string() }) },
    },
    right: (_, { topic }) => [onTopic(topic, AclOperation.READ)],
    async serve(_, call, { topic, seconds }) {
      const { host, principal, request } = call
      const { sessions } = host.auth
      // A token is still accepted shortly after its expiry, because clocks differ.
      const remainingMs = Math.max(1_000, await sessions.remainingMsOf(request, principal))
      const lifetimeMs = Math.min(seconds * 1_000, remainingMs)
      const expiresMs = host.clock.wall() + lifetimeMs
      const ticket = await sessions.issueTicket(principal, topic, lifetimeMs)
      return jsonResponse(
        200,
        { ticket, expires: new Date(expiresMs).toISOString() },
        { 'cache-control': 'no-store' },
      )
    },
  }),
}

function authenticate(request: HttpRequest, auth: HostAuth) {
  const ticket = queryOf(request.url).get('ticket')
  if (ticket === null) return auth.authenticate(request)
  const topic = decodeURIComponent(pathOf(request.url).split('/').at(-2)!)
  return auth.sessions.redeemTicket(ticket, topic, request.clientHost)
}

function startOf(lastEventId: string | undefined, from: string): StreamStart {
  const position = parseEventId(lastEventId || from)
  if (position) return position
  if (lastEventId) throw apiError(400, 'INVALID_REQUEST', 'Last-Event-ID: this is not a valid event id')
  if (from === 'earliest' || from === 'latest') return from === 'earliest' ? OffsetSpec.START : OffsetSpec.END
  const timeMs = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)$/.test(from) ? Date.parse(from) : Number.NaN
  if (timeMs >= 0) return timeMs
  const remedy = 'use earliest, latest, a time such as 2030-01-31T12:00:00Z, or the id of an event'
  throw apiError(400, 'INVALID_REQUEST', `from: ${remedy}`)
}

function retryLine(host: ServiceHost): string {
  return `retry: ${RETRY_MS + host.random.below(RETRY_MS)}\n\n`
}
