/**
 * Calls every route of the table as those who must not get through. A new route needs no new test.
 *
 * @module-tag system
 */
import * as v from 'valibot'
import { expect, test } from 'vitest'
import { type Caller, ConsoleFixture } from '../../../test/support/fixtures/console-fixture.ts'
import { createVolume } from '../../../test/support/fixtures/export-fixture.ts'
import { commitOffsets } from '../../client/group-offsets.ts'
import { SERVICES } from '../index.ts'
import type { ServiceHost } from '../service.ts'
import { open } from './console.ts'
import { webConsole } from './definition.ts'
import type { ConsoleRoute } from './route.ts'
import { CONSOLE_ROUTES } from './routes.ts'

const routes: [string, ConsoleRoute][] = Object.entries(CONSOLE_ROUTES)
const namesWhere = (isWanted: (route: ConsoleRoute, name: string) => unknown) =>
  routes.filter(([name, route]) => isWanted(route, name)).map(([name]) => name)

/** The name of a topic, a group, a subject, a subscription, a key and a user, and their contents. */
const SECRET = 'hidden'

/** The routes that answer a user without any right. They show only what Kafka would show that user. */
const FOR_ALL_USERS: readonly string[] = [
  'GET /buckets',
  'GET /decision',
  'GET /exports',
  'GET /faults',
  'GET /groups',
  'GET /mirrors',
  'GET /overview',
  'GET /rebalances',
  'GET /record/producer',
  'GET /refusals',
  'GET /replicas',
  'GET /session',
  'GET /store',
  'GET /subjects',
  'GET /subscriptions',
  'GET /topics',
  'GET /traffic',
  'GET /transactions',
  'POST /keys/logout',
  'POST /live',
  'POST /logout',
]

/** The inputs that cannot be derived from their schemas. */
const INPUTS: Readonly<Record<string, object>> = {
  'POST /faults': { api: 'Produce', effect: { kind: 'disconnect' } },
  'POST /live': { watches: [{ route: 'GET /topics' }] },
  'PUT /subject/settings': { subject: SECRET, level: 'NONE' },
}

interface Shape extends v.GenericSchema {
  readonly entries?: Readonly<Record<string, Shape>>
  readonly item?: Shape
  readonly wrapped?: Shape
  readonly options?: readonly unknown[]
}

/** Returns a value that a schema accepts. It has only the required fields, and names the secret in each. */
function exampleOf(shape: Shape): unknown {
  if (shape.type === 'optional') return undefined
  if (shape.wrapped) return exampleOf(shape.wrapped)
  if (shape.item) return [exampleOf(shape.item)]
  if (shape.entries)
    return Object.fromEntries(Object.entries(shape.entries).map(([name, field]) => [name, exampleOf(field)]))
  return [SECRET, 0, 1, true, ...(shape.options ?? [])].find(value => v.is(shape, value))
}

/** Returns the status and the beginning of the body for each route, since a stream may never end. */
async function callAll(caller: Caller, names: readonly string[]) {
  const answers = []
  for (const [name, { input }] of routes.filter(([name]) => names.includes(name))) {
    const exchange = await caller.open(name, INPUTS[name] ?? (exampleOf(input) as object))
    const body = String((await exchange.body().next()).value)
    exchange.cancel()
    answers.push({ name, status: Number(exchange.headers[':status']), body })
  }
  return answers
}

/** Only a supervisor can stop brokers. This stands in for one, so that the route for that exists too. */
const outages = { list: async () => [], request: () => expect.unreachable('a broker was stopped') }
const supervised = {
  ...webConsole,
  load: async () => ({
    open: (host: ServiceHost) => open({ ...host, testing: { ...host.testing, outages } }),
  }),
}

function play(story: (fixture: ConsoleFixture) => Promise<void>, settings = {}) {
  const ofAllRoutes = {
    'loggerhead.dev': true,
    'loggerhead.schemas.listeners': 'http://broker-1:8081',
    'loggerhead.events.listeners': 'http://broker-1:8082',
    'loggerhead.s3.listeners': 'http://broker-1:9000',
    'loggerhead.volumes.listeners': 'nbd://broker-1:10809',
  }
  return ConsoleFixture.play(story, {
    users: { nobody: [], newcomer: [], [SECRET]: ['READ TOPIC hidden'] },
    services: SERVICES.map(one => (one === webConsole ? supervised : one)),
    settings: { ...ofAllRoutes, ...settings },
  })
}

async function addSecrets(fixture: ConsoleFixture): Promise<void> {
  const { client } = fixture.cluster
  await fixture.createTopic(SECRET)
  await createVolume(fixture.cluster, SECRET)
  await fixture.produce(SECRET, [SECRET])
  await commitOffsets(client, SECRET, [{ topic: SECRET, partition: 0, offset: 1 }])
  await fixture.call('POST /subject/versions', { subject: SECRET, schemaType: 'AVRO', schema: '"string"' })
  await fixture.call('POST /subscriptions', { name: SECRET, topics: [SECRET], sink: 'http://93.184.216.34/' })
  await fixture.call('PUT /key', { key: SECRET, value: SECRET, revision: 0 })
}

test('every route declares its right, and only the login and the description of the API are public', () => {
  const kinds = ['public', 'delegated', 'filtered']
  expect(namesWhere(({ right }) => typeof right !== 'function' && !kinds.includes(right))).toEqual([])
  expect(namesWhere(({ right }) => right === 'public').sort()).toEqual([
    'GET /login',
    'GET /openapi.json',
    'POST /login',
  ])
})

test('without a login, every other route is refused', () =>
  play(async fixture => {
    const answers = await callAll(
      fixture.sending({}),
      namesWhere(({ right }) => right !== 'public'),
    )
    expect(answers.filter(({ status }) => status !== 401)).toEqual([])
    const { paths } = (await fixture.sending({}).call('GET /openapi.json', {})) as { paths: object }
    expect(Object.values(paths).flatMap(Object.keys)).toHaveLength(routes.length)
  }))

test('in read-only mode, even a super user can call only the routes that change nothing', () =>
  play(
    async fixture => {
      const answers = await callAll(
        fixture,
        namesWhere((_, name) => !name.startsWith('GET ')),
      )
      expect(
        answers
          .filter(({ body }) => !body.includes('"READ_ONLY"'))
          .map(({ name }) => name)
          .sort(),
      ).toEqual([
        'POST /keys/login',
        'POST /keys/logout',
        'POST /live',
        'POST /login',
        'POST /logout',
        'POST /records/export',
        'POST /records/search',
        'POST /subject/check',
      ])
    },
    { 'loggerhead.console.read.only': 'true' },
  ))

test('a user without any right sees no secret and changes nothing, on any route', () =>
  play(async fixture => {
    await addSecrets(fixture)
    const { directories } = fixture.cluster.brokers.get(1)!.context
    const written = () => directories.flatMap(({ logs }) => [...logs]).map(log => log.endOffset)
    const names = namesWhere(({ right }) => right !== 'public')
    const before = written()
    const answers = await callAll(fixture.as('nobody'), names)
    expect(written()).toEqual(before)
    const answered = answers.filter(({ status }) => status !== 403).map(({ name }) => name)
    expect(answered.sort()).toEqual(FOR_ALL_USERS)
    // The first user's own refusals now have the name.
    const seen = await callAll(fixture.as('newcomer'), FOR_ALL_USERS)
    expect(seen.filter(({ status, body }) => status !== 200 || body.includes(SECRET))).toEqual([])

    // The same requests do show the secrets to somebody who may see them.
    const shown = await callAll(
      fixture,
      names.filter(name => name.startsWith('GET ')),
    )
    expect(
      shown.filter(({ status, body }) => status === 200 && body.includes(SECRET)).length,
    ).toBeGreaterThan(10)
  }))

test('without a majority, no change looks like a success', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.createTopic(SECRET)
      for (const nodeId of [2, 3]) await fixture.cluster.brokers.get(nodeId)!.close()
      const names = namesWhere(({ isSafe, exists }, name) => !name.startsWith('GET ') && !isSafe && !exists)
      const answers = await callAll(fixture, names)
      // Two routes work on many items, and report the failure of each.
      expect(
        answers.filter(({ status }) => status === 200).map(({ body }) => JSON.parse(body)),
      ).toMatchObject([{ elected: 0, failed: 1 }, { sent: 0 }])
    },
    { brokers: 3, users: { [SECRET]: ['READ TOPIC hidden'] } },
  ))
