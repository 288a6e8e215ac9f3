import { expect, onTestFinished, test, vi } from 'vitest'
import { RawClient } from '../../../test/support/clients/raw-client.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { ClusterAdmin } from '../../cluster/admin.ts'
import { alterCredentials } from '../../cluster/controller/credential-alteration.ts'
import { createCluster } from '../../index.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { DescribeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import { createBootstrapUsers } from './bootstrap-users.ts'

const salt = Buffer.from('salt')
const newPassword = { name: 'bob', mechanism: 1, iterations: 4096, salt, saltedPassword: Buffer.alloc(32) }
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
  ['deleted', { deletions: [{ name: 'bob', mechanism: 1 }], upsertions: [] }, []],
  ['given a new password', { deletions: [], upsertions: [newPassword] }, [1]],
])('a retry does not restore the password of a user who was %s meanwhile', (_, request, mechanisms) =>
  SimulatedCluster.play(async ({ brokers }) => {
    const { context } = [...brokers.values()].find(broker => broker.context.cluster.isController)!
    const { cluster, random } = context
    const { credentials } = cluster.metadata
    vi.spyOn(cluster.admin, 'changeAccess').mockImplementationOnce(async decide => {
      await cluster.admin.changeAccess(decide)
      await cluster.admin.changeAccess(() => alterCredentials(credentials, request, random))
      throw new KafkaError('NOT_CONTROLLER')
    })
    vi.spyOn(context.config, 'value').mockReturnValueOnce('alice:a, bob:b')
    await createBootstrapUsers(context)
    expect(credentials.credentialsOf('alice')?.size).toBe(2)
    expect([...(credentials.credentialsOf('bob')?.keys() ?? [])]).toEqual(mechanisms)
  }, config),
)
