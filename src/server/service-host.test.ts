import { expect, test } from 'vitest'
import { AUTHORIZER, aclOf, grant } from '../../test/support/fixtures/console-users.ts'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import type { FileExtent } from '../base/disk.ts'
import { deleteAcls } from '../client/admin/acls.ts'
import { revokeUsers } from '../client/admin/users.ts'
import { serviceHostOf } from './service-host.ts'

const settings = {
  ...AUTHORIZER,
  'super.users': 'User:ANONYMOUS',
  'loggerhead.users': 'ann:secret-of-ann',
}

/** Ann has logged in, and has located the first record of the topic `t` once. */
function play(
  story: (cluster: SimulatedCluster, locate: () => Promise<FileExtent | undefined>) => Promise<void>,
) {
  return SimulatedCluster.playOn({ brokers: 1, settings }, async cluster => {
    const { topicId } = await cluster.createTopic('t', [[1]])
    await cluster.produce('t', ['a'])
    await grant(cluster.client, { ann: ['READ TOPIC t', 'WRITE TOPIC t', 'READ TOPIC other'] })
    const broker = cluster.brokers.get(1)!
    const { topics } = serviceHostOf('sample', { ...broker.context, options: {} } as never, broker, undefined)
    const ann = { user: 'ann', userId: broker.context.users.idOf('ann'), host: '10.0.0.1' }
    const locate = () => topics.locate(ann, { topicId, partition: 0, offset: 0 })
    expect(await locate()).toMatchObject({ start: 0 })
    await story(cluster, locate)
  })
}

test('a service locates no batches for a user who may not read their topic', () =>
  play(async ({ client }, locate) => {
    await deleteAcls(client, [aclOf('ann', 'READ TOPIC t')])
    expect(await locate()).toBeUndefined()
  }))

test('a service locates no batches for a revoked user, whose rights remain', () =>
  play(async ({ client }, locate) => {
    await revokeUsers(client, ['ann'])
    expect(await locate()).toBeUndefined()
  }))
