/** Tests what `apply` does with the values that it cannot read back. */
import { expect, test } from 'vitest'
import { loggedLines } from '../../test/support/fakes/logged-lines.ts'
import { ConsoleFixture } from '../../test/support/fixtures/console-fixture.ts'
import { passwordOf } from '../../test/support/fixtures/console-users.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { KafkaClient } from '../client/kafka-client.ts'
import { DescribeUserScramCredentials } from '../protocol/messages/describe-user-scram-credentials.ts'
import { readClusterState } from './cluster-state.ts'
import { executeSteps } from './execute.ts'
import { loadDeclaration } from './load-declaration.ts'
import { type ClusterState, planChanges } from './plan.ts'

const declare = (value: object, PASSWORD = 'new') =>
  loadDeclaration({ value, placeOf: path => path.join('.') }, { disk: new MemoryDisk(), env: { PASSWORD } })
const APP = { users: { app: { password: { env: 'PASSWORD' } } } }
const registry = () => Promise.reject(new Error('no schemas are declared'))

test('a client that may only describe compares a password by logging in, as it must with Apache Kafka', () =>
  ConsoleFixture.play(
    async ({ cluster }) => {
      const client = new KafkaClient({
        bootstrap: [{ host: 'broker-1', port: 9094 }],
        world: cluster.hostFor(9).boot(),
        login: { mechanism: 'PLAIN', user: 'auditor', password: passwordOf('auditor') },
      })
      const users = [{ name: 'app', passwordGuesses: [] }]
      const { results } = await client.ask(DescribeUserScramCredentials, { users })
      expect(results[0]!.credentialInfos.map(({ salt }) => salt)).toEqual([null, null])
      const planFor = async (password: string) => {
        const declaration = await declare(APP, password)
        return planChanges(declaration, await readClusterState({ client, registry }, declaration))
      }
      expect(await planFor(passwordOf('app'))).toMatchObject({ steps: [], uncompared: [] })
      const { steps } = await planFor('new')
      // The listener offers only SCRAM-SHA-256, so that is set last.
      expect(steps).toMatchObject([{ action: 'replace-password', mechanisms: [2, 1] }])
      await Array.fromAsync(executeSteps({ client: cluster.client, registry }, steps))
      const accepts = (password: string) =>
        client.acceptsLogin({ mechanism: 'SCRAM-SHA-256', user: 'app', password })
      expect([await accepts(passwordOf('app')), await accepts('new')]).toEqual([false, true])
      await client.close()
    },
    { users: { app: [], auditor: ['DESCRIBE CLUSTER'] } },
  ))

test('a secret that cannot be compared is reported, or else overwritten', async () => {
  const declaration = await declare({ ...APP, topics: { t: { config: { 'vendor.key': 'hunter2' } } } })
  const config = new Map([['vendor.key', { value: null, isOwn: true }]])
  const state: ClusterState = {
    ...{ groups: new Map(), subjects: new Map(), acls: new Set(), quotas: new Map() },
    topics: new Map([['t', { partitions: 1, replicas: 1, config }]]),
    users: new Map([['app', new Map([[2, undefined]])]]),
  }
  expect(planChanges(declaration, state)).toMatchObject({
    steps: [],
    uncompared: [{ place: 'users.app' }, { place: 'topics.t.config.vendor.key' }],
  })
  expect(planChanges(declaration, state, true)).toMatchObject({
    steps: [{ description: 'configure topic t: vendor.key (hidden)' }, { action: 'replace-password' }],
    uncompared: [],
  })
})

test('a start names the users whose configured password is not the stored one', async () => {
  const { logger, lines } = loggedLines()
  await ConsoleFixture.play(
    async ({ cluster }) => {
      await cluster.brokers.get(1)!.close()
      await cluster.start(1, {
        'loggerhead.users': JSON.stringify({ admin: passwordOf('admin'), app: 'new' }),
      })
    },
    { users: { app: [] }, logger },
  )
  expect(lines.join()).toContain('the stored passwords of app differ')
})
