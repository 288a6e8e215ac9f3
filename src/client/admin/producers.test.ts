import { expect, test } from 'vitest'
import { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { type Acl, AclOperation, AclPermission, PatternType, ResourceType } from '../../security/acl.ts'
import { createAcls } from './acls.ts'
import { findHangingTransactions } from './producers.ts'

const settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:root;User:ANONYMOUS',
}

/** Returns an ACL for the user `ops`. */
const acl = (resourceType: number, resourceName: string, changes: Partial<Acl> = {}): Acl => ({
  resourceType,
  resourceName,
  patternType: PatternType.LITERAL,
  principal: 'User:ops',
  host: '*',
  operation: AclOperation.ALL,
  permission: AclPermission.ALLOW,
  ...changes,
})
const ON_CLUSTER = acl(ResourceType.CLUSTER, 'kafka-cluster')
const ON_ALL_IDS = acl(ResourceType.TRANSACTIONAL_ID, '*')
const DENIED = { permission: AclPermission.DENY }

test.each([
  ['has no right on any id', [ON_CLUSTER], 'DESCRIBE on all transactional ids'],
  [
    'is denied this id',
    [ON_CLUSTER, ON_ALL_IDS, acl(ResourceType.TRANSACTIONAL_ID, 'billing', DENIED)],
    'DESCRIBE on all transactional ids',
  ],
  [
    'is denied its prefix',
    [
      ON_CLUSTER,
      ON_ALL_IDS,
      acl(ResourceType.TRANSACTIONAL_ID, 'bill', { ...DENIED, patternType: PatternType.PREFIXED }),
    ],
    'DESCRIBE on all transactional ids',
  ],
  ['cannot read the ACLs', [acl(ResourceType.TRANSACTIONAL_ID, 'other')], 'DESCRIBE on the cluster'],
])('a live transaction does not seem to hang to a user who %s', (_, acls, missing) =>
  SimulatedCluster.playOn({ brokers: 1, settings }, async cluster => {
    const connect = (user: string) =>
      cluster.brokers.get(1)!.clientFor({ user, host: '10.0.0.7' }, { clientId: 'test' })
    const [root, ops] = [await connect('root'), await connect('ops')]
    await cluster.createTopic('invoices', [[1]])
    await createAcls(root, [acl(ResourceType.TOPIC, 'invoices'), ...acls])
    const place = { topic: 'invoices', partition: 0 }
    const times = { transactionTimeoutMs: 60_000, requestTimeoutMs: 10_000 }
    const producer = new TransactionalClient(root, { transactionalId: 'billing', protocol: 'new', ...times })
    await producer.start()
    await producer.send(place, [Buffer.from('open')])
    expect(await findHangingTransactions(root, [place])).toEqual({ producers: [], failures: [] })
    await expect(findHangingTransactions(ops, [place])).rejects.toThrow(missing)
    await Promise.all([root.close(), ops.close()])
  }),
)
