import { expect, onTestFinished, test, vi } from 'vitest'
import { RawClient } from '../../../test/support/clients/raw-client.ts'
import { strictLogger } from '../../../test/support/fakes/strict-tasks.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { ClusterAdmin } from '../../cluster/admin.ts'
import { createCluster } from '../../index.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { DescribeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import { credentialFrom } from '../../security/credentials.ts'

const newPassword = { iterations: 4096, salt: Buffer.from('salt'), saltedPassword: Buffer.alloc(32) }
const config = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

test('creates the users of the settings at the first start, and never again', async () => {
  const disk = new MemoryDisk()
  const start = () => startLiveBroker({ config: { ...config, 'loggerhead.users': 'alice:a:1, bob:b' } }, disk)
  const { broker, client } = await start()
  const deletions = [1, 2].map(mechanism => ({ name: 'bob', mechanism }))
  const { results } = await client.request(DescribeUserScramCredentials, 0, { users: null })
  expect(results.map(({ user, credentialInfos }) => [user, credentialInfos.length])).toEqual([
    ['alice', 2],
    ['bob', 2],
  ])
  for (const deletion of deletions)
    await client.request(AlterUserScramCredentials, 0, { deletions: [deletion], upsertions: [] })
  await broker.close()
  const again = await start()
  const left = await again.client.request(DescribeUserScramCredentials, 0, { users: null })
  expect(left.results.map(({ user }) => user)).toEqual(['alice'])
})

test('a cluster has them on every broker, whichever creates them', async () => {
  const cluster = await createCluster({ config: { ...config, 'loggerhead.users': 'alice:secret' } })
  onTestFinished(() => cluster.close())
  for (const address of cluster.brokers) {
    const client = await RawClient.connect(Number(address.split(':').at(-1)))
    const { results } = await client.request(DescribeUserScramCredentials, 0, { users: null })
    expect(results).toMatchObject([{ user: 'alice', credentialInfos: [{ mechanism: 1 }, { mechanism: 2 }] }])
    await client.close()
  }
})

test('a cluster gets them although the first attempts meet a deposed controller', async () => {
  using changeAccess = vi.spyOn(ClusterAdmin.prototype, 'changeAccess')
  for (let i = 0; i < 3; i++) changeAccess.mockRejectedValueOnce(new KafkaError('NOT_CONTROLLER'))
  await SimulatedCluster.play(
    async ({ brokers }) => {
      for (const { context } of brokers.values())
        expect(context.cluster.metadata.credentials.credentialsOf('alice')?.size).toBe(2)
    },
    { ...config, 'loggerhead.users': 'alice:secret' },
  )
})

test.each([
  ['deleted', null],
  ['changed', credentialFrom(1, newPassword)],
])('neither a slower broker nor a retry restores a password that was %s meanwhile', async (_, value) => {
  const { changeAccess } = ClusterAdmin.prototype
  let hasChanged = false
  using spy = vi.spyOn(ClusterAdmin.prototype, 'changeAccess')
  // A client changes the password as soon as the users are complete, and their creator gets no response.
  spy.mockImplementation(async function (this: ClusterAdmin, decide) {
    const { changes, result } = await (changeAccess<ReturnType<typeof decide>>).call(this, () => {
      const decision = decide()
      return { ...decision, result: decision }
    })
    if (hasChanged || !changes.some(change => 'mechanism' in change && change.mechanism === 2)) return result
    hasChanged = true
    const change = { type: 'scramCredential', user: 'bob', mechanism: 1, value } as const
    await changeAccess.call(this, () => ({ changes: [change], result: undefined }))
    throw new KafkaError('NOT_CONTROLLER')
  })
  await SimulatedCluster.play(
    async ({ brokers }) => {
      for (const { context } of brokers.values()) {
        const { credentials } = context.cluster.metadata
        expect(credentials.credentialsOf('alice')?.size).toBe(2)
        expect(credentials.credentialsOf('bob')?.get(1)?.salt).toEqual(value?.salt)
      }
    },
    { ...config, 'loggerhead.users': 'alice:a, bob:b' },
  )
})

test('the log names only users who were created, if the brokers have different lists', async () => {
  const info = vi.fn()
  const settings = (nodeId: number) => ({ ...config, 'loggerhead.users': `user-${nodeId}:secret` })
  await SimulatedCluster.playOn(
    { brokers: 3, settings, logger: { ...strictLogger, info } },
    async ({ brokers }) => {
      const { credentials } = brokers.get(1)!.context.cluster.metadata
      const logged = info.mock.calls.flatMap(([{ event, users }]) => (event === 'first-users' ? users : []))
      expect(logged.map(name => credentials.credentialsOf(name)?.size)).toEqual([2])
    },
  )
})

const plain = { 'sasl.enabled.mechanisms': 'PLAIN' }

test.each([
  ['no user', {}, [['SASL_PLAINTEXT']]],
  ['no user for PLAIN', plain, [['SASL_PLAINTEXT']]],
  ['a first user', { 'loggerhead.users': 'alice:a' }, []],
  ['a user in JAAS', { ...plain, 'sasl.jaas.config': 'PlainLoginModule required user_a="b";' }, []],
])('the log says whether nobody can log in on a broker with %s', async (_, users, warned) => {
  const warn = vi.fn()
  const settings = { listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093,SASL_PLAINTEXT://:9094', ...users }
  await SimulatedCluster.playOn({ brokers: 1, settings, logger: { ...strictLogger, warn } }, async () => {})
  const logged = warn.mock.calls.filter(([{ event }]) => event === 'no-users')
  expect(logged.map(([{ listeners }]) => listeners)).toEqual(warned)
})
