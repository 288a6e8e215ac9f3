/** Creates the topics, the users and the rules of the demo's shop. */
import { createAcls } from '../../client/admin/acls.ts'
import { alterQuotas } from '../../client/admin/quotas.ts'
import { setPassword } from '../../client/admin/users.ts'
import { createTopics } from '../../client/topics.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../security/acl.ts'
import type { DemoActor } from './actors.ts'

const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': 15_000, 'min.cleanable.dirty.ratio': 0.2 }
/** A demo that somebody has forgotten must not fill the disk. */
const ONE_DAY = { 'retention.ms': 86_400_000, 'segment.ms': 3_600_000 }

const TOPICS: Record<string, [partitions: number, configs: Record<string, string | number>]> = {
  orders: [6, ONE_DAY],
  payments: [3, ONE_DAY],
  shipments: [3, ONE_DAY],
  customers: [1, COMPACTED],
  inventory: [2, COMPACTED],
  clicks: [3, { 'segment.ms': 10_000, 'retention.ms': 120_000 }],
  emails: [2, ONE_DAY],
  'dlq.emails': [1, { ...ONE_DAY, 'errors.deadletterqueue.group.enable': 'true' }],
  'payments-archive': [1, {}],
}

const RULES = [
  ['ALLOW', '*', 'ALL', '*'],
  ['DENY', '*', 'WRITE', 'payments-archive'],
  ['DENY', 'analytics', 'READ', 'customers'],
  ['DENY', 'analytics', 'READ', 'payments'],
] as const

export async function setUpShop({ client, random }: DemoActor): Promise<void> {
  const topics = Object.entries(TOPICS).map(([name, [partitions, configs]]) => ({
    name,
    partitions,
    replicationFactor: -1,
    configs: new Map(Object.entries(configs).map(([setting, value]) => [setting, String(value)])),
  }))
  const acls = RULES.map(([permission, user, operation, topic]) => ({
    permission: AclPermission[permission],
    principal: `User:${user}`,
    host: '*',
    operation: AclOperation[operation],
    resourceType: ResourceType.TOPIC,
    resourceName: topic,
    patternType: PatternType.LITERAL,
  }))
  const quota = new Map([['consumer_byte_rate', 1 << 20]])
  const errors = [
    ...(await createTopics(client, topics)).map(({ error }) => error),
    ...(await createAcls(client, acls)),
    await setPassword(client, 'analytics', random.bytes(16).toString('hex'), random),
    await setPassword(client, 'billing', random.bytes(16).toString('hex'), random),
    await alterQuotas(client, [{ type: 'client-id', name: 'analytics-1' }], quota),
  ]
  for (const error of errors) if (error) throw error
}
