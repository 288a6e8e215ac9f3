import { expect, test } from 'vitest'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'

test('a client without the right gets an error for each user that it wants to change', async () => {
  const { client } = await startLiveBroker({
    config: { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' },
  })
  const deletions = ['bob', 'carol'].map(name => ({ name, mechanism: 1 }))
  const { results } = await client.request(AlterUserScramCredentials, 0, { deletions, upsertions: [] })
  expect(results).toMatchObject([
    { user: 'bob', errorCode: 31 },
    { user: 'carol', errorCode: 31 },
  ])
})

test('a broker refuses a client without the right, even if its dedicated controller has no authorizer', () => {
  const settings = (id: number) =>
    id === 1
      ? { 'process.roles': 'controller', listeners: 'CONTROLLER://broker-1:9093' }
      : {
          'process.roles': 'broker',
          'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        }
  return SimulatedCluster.playOn({ brokers: 2, listed: 1, settings }, async cluster => {
    const password = { salt: Buffer.alloc(16), saltedPassword: Buffer.alloc(32) }
    const upsertions = [{ name: 'admin', mechanism: 1, iterations: 4_096, ...password }]
    const { results } = await cluster.ask(2, AlterUserScramCredentials, { deletions: [], upsertions })
    expect(results).toMatchObject([{ errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }])
  })
})
