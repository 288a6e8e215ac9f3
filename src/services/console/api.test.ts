/**
 * @module-tag system
 */
import * as v from 'valibot'
import { expect, test } from 'vitest'
import { CONSOLE_PORT, ConsoleFixture } from '../../../test/support/fixtures/console-fixture.ts'
import { aclOf } from '../../../test/support/fixtures/console-users.ts'
import type { HttpHandler } from '../../base/http/http.ts'
import { type LogFields, silentLogger } from '../../base/logger.ts'
import { deleteAcls } from '../../client/admin/acls.ts'
import { onTopic } from '../api/rights.ts'
import type { Service, ServiceHost } from '../service.ts'
import { ConsoleApi } from './api.ts'
import { webConsole } from './definition.ts'
import { liveRoutes, sleep } from './live.ts'
import { type ConsoleCall, Download, route } from './route.ts'

/** Returns a console with routes for tests, and what they hold at the moment. */
function sampleConsole() {
  const held = { generators: 0, clients: 0, samples: 0, inTurn: 0, writes: 0 }
  const nothing = v.strictObject({})
  async function useClient({ client }: ConsoleCall) {
    const own = await client()
    const close = own.close.bind(own)
    held.clients++
    own.close = () => {
      own.close = close
      held.clients--
      return close()
    }
  }
  const routes = {
    ...liveRoutes,
    'GET /ticks': route({
      summary: '',
      input: v.strictObject({ bytes: v.optional(v.number(), 0) }),
      right: () => [onTopic('orders')],
      async *serve({ bytes }, call) {
        held.generators++
        try {
          await useClient(call)
          for (let tick = 0; !call.signal.aborted; tick++) {
            yield { tick, filler: 'x'.repeat(bytes) }
            await sleep(call.host.clock, 100, call.signal)
          }
        } finally {
          held.generators--
        }
      },
    }),
    'GET /burst': route({
      summary: '',
      input: nothing,
      right: 'filtered',
      async *serve() {
        yield* Array(100).keys()
      },
    }),
    'GET /constant': route({
      summary: '',
      input: nothing,
      right: 'filtered',
      serve: () => ({ is: ++held.samples > 0 }),
    }),
    'GET /turn': route({
      summary: '',
      input: nothing,
      right: 'filtered',
      serve(_, { host }) {
        host.clock.soon(() => held.inTurn--)
        return { callsInTurn: ++held.inTurn }
      },
    }),
    'POST /large': route({
      summary: '',
      input: v.strictObject({ any: v.unknown() }),
      right: 'delegated',
      bodyBytesMax: 1 << 20,
      serve: () => ({}),
    }),
    'GET /file': route({
      summary: '',
      input: nothing,
      right: 'filtered',
      serve: () => new Download('a"\r\n.html', ['<script>']),
    }),
    'GET /bug': route({
      summary: '',
      input: nothing,
      right: 'filtered',
      async serve(_, call) {
        call.host.clock.after(10, () => void useClient(call).catch(() => {}), 'late')
        throw new Error('the password is hunter2')
      },
    }),
    'POST /change': route({
      summary: '',
      input: v.strictObject({ name: v.string(), pin: v.optional(v.number()) }),
      right: 'delegated',
      serve: () => ({}),
    }),
  }
  const open = (host: ServiceHost): Service => {
    const api = new ConsoleApi(host, routes)
    const http: HttpHandler = async request => {
      const { body, ...head } = await api.serve(request)
      if (typeof body !== 'function') return { ...head, body }
      return { ...head, body: write => body(part => write(part).finally(() => held.writes++)) }
    }
    return { http, close: () => api.close() }
  }
  return { held, services: [{ ...webConsole, load: async () => ({ open }) }] }
}

/** The fixture knows only the names of the real routes. */
const TICKS = 'GET /ticks' as 'POST /live'

test('a request that ends in any way closes its generators and its Kafka clients', () => {
  const { held, services } = sampleConsole()
  const watches = [{ route: 'GET /ticks' }, { route: 'GET /ticks', input: { bytes: 500_000 } }]
  return ConsoleFixture.play(
    async fixture => {
      const unread = [
        await fixture.open(TICKS, { bytes: 500_000 }),
        await fixture.open('POST /live', { watches }),
      ]
      await fixture.cluster.pause(1_000)
      expect(held).toMatchObject({ generators: 3, clients: 3 })
      unread[0]!.cancel()
      ;(await fixture.open(TICKS, {})).cancel()
      await fixture.fetch('GET /bug')
      await fixture.cluster.pause(100)
      await fixture.cluster.portOf(1, CONSOLE_PORT).close()
      await fixture.cluster.pause(100)
      expect(held).toMatchObject({ generators: 0, clients: 0 })
    },
    { services },
  )
})

test('lines that are ready together leave in one write', () => {
  const { held, services } = sampleConsole()
  return ConsoleFixture.play(
    async fixture => {
      expect(await Array.fromAsync(fixture.stream('GET /burst' as typeof TICKS, {} as never))).toHaveLength(
        100,
      )
      expect(held.writes).toBe(1)
    },
    { services },
  )
})

test('a stream ends when its right is taken away, also inside the stream of a tab', () =>
  ConsoleFixture.play(
    async fixture => {
      const direct = Array.fromAsync(fixture.as('ann').stream(TICKS, {} as never)).catch(error => error)
      const live = fixture.as('ann').stream('POST /live', { watches: [{ route: 'GET /ticks' }] })
      while (!(await live.next()).value?.data);
      await deleteAcls(fixture.cluster.client, [aclOf('ann', 'DESCRIBE TOPIC orders')])
      const refused = {
        status: 403,
        message: 'the user ann needs the permission DESCRIBE on the topic orders',
      }
      const lines = []
      while (lines.length < 10 && !lines.at(-1)?.failure) lines.push((await live.next()).value!)
      expect(lines.at(-1)?.failure).toMatchObject(refused)
      expect(await direct).toMatchObject(refused)
    },
    { ...sampleConsole(), users: { ann: ['DESCRIBE TOPIC orders'] } },
  ))

test('a tab gets a sample only when it has changed, and nothing is sampled after the tab has gone', () => {
  const { held, services } = sampleConsole()
  return ConsoleFixture.play(
    async fixture => {
      const lines = []
      for await (const line of fixture.stream('POST /live', {
        watches: [{ route: 'GET /constant', everyMs: 250 }],
      }))
        if (lines.push(line) === 3) break
      expect(lines.filter(({ data }) => data)).toEqual([{ watch: 0, data: { is: true } }])
      await fixture.cluster.pause(10)
      const { samples } = held
      await fixture.cluster.pause(1_000)
      expect([samples > 10, held.samples]).toEqual([true, samples])
    },
    { services },
  )
})

test('a tab cannot watch a change or a download', () =>
  ConsoleFixture.play(async fixture => {
    const watches = [{ route: 'POST /change', input: { name: 'a' } }, { route: 'GET /file' }]
    const statuses = []
    for await (const { watch, failure } of fixture.stream('POST /live', { watches }))
      if (watch !== undefined && statuses.push(failure?.status) === 2) break
    expect(statuses).toEqual([400, 400])
  }, sampleConsole()))

test('at most 32 tabs have a stream, and one that leaves makes room', () =>
  ConsoleFixture.play(async fixture => {
    const open = () => fixture.stream('POST /live', { watches: [] })
    const streams = Array.from({ length: 32 }, open)
    for (const stream of streams) await stream.next()
    await expect(open().next()).rejects.toMatchObject({ status: 429 })
    await streams[0]!.return()
    await fixture.cluster.pause(10)
    expect((await open().next()).value).toEqual({})
  }))

test('a change needs a JSON body of limited size, and an error never repeats a value', () =>
  ConsoleFixture.play(async fixture => {
    const asForm = await fixture
      .sending({ 'content-type': 'text/plain' })
      .fetch('POST /change', { name: 'a' })
    const large = await fixture.fetch('POST /change', { name: 'a'.repeat(70_000) })
    const wrong = await fixture.fetch('POST /change', { name: 'a', pin: 'hunter2' })
    const bug = await fixture.fetch('GET /bug')
    expect([asForm, large, wrong, bug].map(({ status }) => status)).toEqual([415, 413, 400, 500])
    expect(String(wrong.body)).toContain('pin: Invalid type: Expected number')
    expect(`${wrong.body}${bug.body}`).not.toContain('hunter2')
  }, sampleConsole()))

test('a large body may have long texts, but only 40,000 values, because parsing blocks the broker', () =>
  ConsoleFixture.play(async fixture => {
    const statusOf = async (any: unknown) => (await fixture.fetch('POST /large', { any })).status
    expect(await statusOf('\\",[{'.repeat(60_000))).toBe(200)
    expect(await statusOf(['\\', Array(60_000).fill({})])).toBe(413)
  }, sampleConsole()))

test('samples that are due together are taken in different turns of the event loop', () =>
  ConsoleFixture.play(async fixture => {
    const outputs = []
    for await (const { data } of fixture.stream('POST /live', {
      watches: Array(16).fill({ route: 'GET /turn' }),
    }))
      if (data && outputs.push(data) === 16) break
    expect(Math.max(...outputs.map(one => (one as { callsInTurn: number }).callsInTurn))).toBeLessThan(3)
  }, sampleConsole()))

test('a browser saves a download, and never displays it', () =>
  ConsoleFixture.play(async fixture => {
    expect((await fixture.fetch('GET /file')).headers).toMatchObject({
      'content-type': 'application/octet-stream',
      'content-disposition': 'attachment; filename="a___.html"',
      'x-content-type-options': 'nosniff',
    })
  }, sampleConsole()))

test('a change is logged with its user and its target, but without its other fields', () => {
  const lines: LogFields[] = []
  const logger = { ...silentLogger, info: (fields: LogFields) => void lines.push(fields) }
  return ConsoleFixture.play(
    async fixture => {
      await fixture.as('ann').fetch('POST /change', { name: 'orders', pin: 1234 })
      expect(lines.filter(({ event }) => event === 'console-change')).toEqual([
        expect.objectContaining({ route: 'POST /change', user: 'ann', target: { name: 'orders' } }),
      ])
    },
    { ...sampleConsole(), users: { ann: [] }, logger },
  )
})
