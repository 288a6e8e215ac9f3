import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { problemsOn } from '../cluster-nodes.ts'
import { createAccessKey, deleteAccessKey, listAccessKeys } from './access-keys.ts'
import { requireAdoptionRights } from './adoption.ts'
import { revokeUsers } from './users.ts'

test('with a broker that lacks our own APIs, calls say at once that they need Loggerhead', () =>
  SimulatedCluster.play(async ({ brokers }) => {
    // Apache Kafka skips the tagged field.
    for (const { context } of brokers.values())
      context.interceptor = { serve: call => call.handle({ ...call.request, includeOwnApis: false }) }
    const client = await brokers
      .get(1)!
      .clientFor({ user: 'ANONYMOUS', host: '10.0.0.7' }, { clientId: 'test' })
    const startMs = client.clock.mono()
    for (const call of [
      () => requireAdoptionRights(client),
      () => createAccessKey(client),
      () => listAccessKeys(client),
      () => deleteAccessKey(client, 'id'),
      () => revokeUsers(client, ['ann']),
    ])
      await expect(call()).rejects.toThrow('requires a current version of Loggerhead')
    expect(await problemsOn(client, 1)).toEqual([])
    expect(client.clock.mono() - startMs).toBeLessThan(1_000)
    await client.close()
  }))
