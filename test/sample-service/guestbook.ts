/** The routes of the guestbook, and the calls to the leader of its counts. */
import type { HttpResponse } from '../../src/base/http/http.ts'
import { Producer } from '../../src/client/producer.ts'
import { peerMethod } from '../../src/protocol/peer-method.ts'
import { AclOperation } from '../../src/security/acl.ts'
import { RoutePipeline } from '../../src/services/api/pipeline.ts'
import { onTopic } from '../../src/services/api/rights.ts'
import { type ApiCall, type ApiRoute, routeBuilder } from '../../src/services/api/route.ts'
import { implement } from '../../src/services/contract.ts'
import { jsonResponse } from '../../src/services/router.ts'
import type { Service, ServiceHost } from '../../src/services/service.ts'
import { Guestbook } from './contract.ts'
import type { settings } from './settings.ts'
import { countsTopic } from './topics.ts'

const addMethod = peerMethod<string>('guestbook.add')
const countMethod = peerMethod<string, number>('guestbook.count', { idempotency: 'read-only' })
const clearMethod = peerMethod<string>('guestbook.clear')
/** The level of the later release that adds `clear`. A real service takes it from `FeatureLevel`. */
const CLEAR_LEVEL = 21
const COUNTS = { topic: countsTopic.name, index: 0 }
const CALL = { timeoutMs: 5_000 }

const route = routeBuilder<ApiCall, Promise<HttpResponse>>()

export function open(host: ServiceHost<typeof settings>): Service {
  let entries = 0
  host.metrics.counter('loggerhead_guestbook_entries_total', 'Entries through this broker.', () => entries)

  // Not every broker has a replica of the counts, so all of them ask the leader.
  host.leaders.handle(addMethod, async (_, user) => (await host.open(countsTopic)).add(user))
  host.leaders.handle(countMethod, async (_, user) => (await host.open(countsTopic)).of(user))
  host.leaders.handle(clearMethod, async (_, user) => (await host.open(countsTopic)).clear(user))

  async function addEntry({ principal, request }: ApiCall): Promise<HttpResponse> {
    const value = await request.body.read(host.settings.value('loggerhead.guestbook.entry.max.bytes'))
    const client = await host.topics.client(principal)
    try {
      await client.requireTopic('guestbook')
      const producer = new Producer(client)
      const key = Buffer.from(principal.user)
      await producer.send('guestbook', { key, value, headers: [], timestamp: host.clock.wall() })
      await producer.flush()
    } finally {
      await client.close()
    }
    await host.leaders.call(COUNTS, addMethod, principal.user, CALL)
    entries++
    return { status: 204 }
  }

  const countOf = (user: string) => host.leaders.call(COUNTS, countMethod, user, CALL)

  const pipeline = new RoutePipeline<ApiRoute<ApiCall, Promise<HttpResponse>>>(host, {
    port: 'own',
    routes: {
      'POST /entries': route({
        summary: 'Stores the body in the topic `guestbook`, as the caller.',
        right: () => [onTopic('guestbook', AclOperation.WRITE)],
        serve: (_, call) => addEntry(call),
      }),
      'GET /count': route({
        summary: 'Returns how many entries the caller has written.',
        right: 'filtered',
        serve: async (_, { principal: { user } }) => jsonResponse(200, { user, count: await countOf(user) }),
      }),
      'DELETE /count': route({
        summary: "Sets the caller's count to zero.",
        right: () => [onTopic('guestbook', AclOperation.WRITE)],
        async serve(_, { principal }) {
          // A replica with an older build would count the new record as one more entry.
          host.membership.requireLevel(CLEAR_LEVEL)
          await host.leaders.call(COUNTS, clearMethod, principal.user, CALL)
          return { status: 204 }
        },
      }),
    },
    respond: ({ route, input, call, body }) => route.serve(input, call, body),
  })

  return {
    routes: pipeline.routes,
    http: request => pipeline.serve(request),
    contracts: [implement(Guestbook, ({ principal }) => ({ count: () => countOf(principal.user) }))],
  }
}
