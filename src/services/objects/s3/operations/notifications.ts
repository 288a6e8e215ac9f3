/**
 * Reads and sets the rules by which the events of a bucket go to topics.
 *
 * Invariant: a caller can name only topics to which it could produce with a client of Kafka.
 */
import { AclOperation } from '../../../../security/acl.ts'
import { sourceOfUser } from '../../../../security/credentials.ts'
import { onTopic } from '../../../api/rights.ts'
import { s3Error } from '../../state/errors.ts'
import type { NotificationRule } from '../../state/model.ts'
import { awaitEvents } from '../../store/relay.ts'
import type { S3Call, S3Operation } from '../operation.ts'
import { readXml, type XmlNode, xmlResponse } from '../xml.ts'
import { onSetting } from './calls.ts'

const ARN = 'arn:loggerhead:kafka:::'
const RULES_MAX = 100
const KINDS = ['Topic', 'Queue'] as const
const EVENT =
  /^s3:(ObjectCreated:(\*|Put|Post|Copy|CompleteMultipartUpload)|(ObjectRemoved|LifecycleExpiration):(\*|Delete|DeleteMarkerCreated)|ObjectTagging:(\*|Put|Delete))$/

export const notificationOperations: readonly S3Operation[] = [
  onSetting('GetBucketNotificationConfiguration', 'GET', 'notification', get),
  onSetting('PutBucketNotificationConfiguration', 'PUT', 'notification', put),
]

async function get(call: S3Call) {
  const { notifications } = await (await call.bucket()).read('configuration', { kinds: ['notifications'] })
  const elements = notifications?.rules.map(({ id, kind, topic, events, prefix, suffix }) => {
    const filters = Object.entries({ prefix, suffix }).filter(([, value]) => value !== undefined)
    const FilterRule = filters.map(([Name, Value]) => ({ Name, Value }))
    const Filter = filters.length > 0 ? { S3Key: { FilterRule } } : undefined
    const Event = events.map(name => `s3:${name}`)
    return { [`${kind}Configuration`]: { Id: id, [kind]: ARN + topic, Event, Filter } }
  })
  return xmlResponse('NotificationConfiguration', { '': elements })
}

async function put(call: S3Call) {
  const { host, principal } = call
  const bucket = await call.bucket()
  const root = (await readXml(call, 'NotificationConfiguration')).only(
    ...KINDS.map(one => `${one}Configuration`),
  )
  const rules = root.children.map(ruleOf)
  if (rules.length > RULES_MAX || new Set(rules.map(({ id }) => id)).size < rules.length)
    throw s3Error('InvalidArgument', `A bucket may have up to ${RULES_MAX} notifications, with unique ids.`)
  // Events show keys, sizes and ETags, as a listing does.
  if (rules.length > 0) await call.authorize('DESCRIBE', call.bucketName)
  for (const { topic } of rules) await requireTarget(call, topic)
  // The delivery ends with the user. For one without a password, also when the listeners begin to demand
  // logins.
  const isStored = principal.userId !== undefined && sourceOfUser(principal.userId) === 'stored'
  const unproven = { ...principal, proof: 'none' } as const
  const creator = !isStored && host.auth.canLogIn(unproven) ? unproven : principal
  // The new rules also apply to the events that still wait.
  await awaitEvents(bucket, host.clock)
  const value = rules.length > 0 ? { rules, principal: creator, needsListing: true } : undefined
  await bucket.write('configure', { kind: 'notifications', value })
  return { status: 200 }
}

function ruleOf(node: XmlNode, index: number): NotificationRule {
  const kind = KINDS.find(one => node.name.startsWith(one))!
  const arn = node.only('Id', kind, 'Event', 'Filter').require(kind).text
  if (!arn.startsWith(ARN)) throw s3Error('InvalidArgument', `The ARN of a topic is ${ARN}TOPIC.`)
  const names = [...new Set(node.all('Event').map(({ text }) => text))]
  if (names.length === 0) throw s3Error('InvalidArgument', 'A notification requires an Event.')
  const unknown = names.find(name => !EVENT.test(name))
  if (unknown !== undefined)
    throw s3Error('InvalidArgument', `Loggerhead does not support the event ${unknown}.`)
  const filter: { prefix?: string; suffix?: string } = {}
  for (const rule of node.find('Filter')?.only('S3Key').find('S3Key')?.only('FilterRule').children ?? []) {
    const name = rule.require('Name').text.toLowerCase()
    if ((name !== 'prefix' && name !== 'suffix') || name in filter)
      throw s3Error('InvalidArgument', 'A filter may have one prefix and one suffix.')
    filter[name] = rule.require('Value').text
  }
  const id = node.find('Id')?.text || `notification-${index + 1}`
  if (id.length > 255) throw s3Error('InvalidArgument', 'An Id is limited to 255 characters.')
  return { id, kind, topic: arn.slice(ARN.length), events: names.map(name => name.slice(3)), ...filter }
}

async function requireTarget({ host, principal }: S3Call, topic: string): Promise<void> {
  if (!host.topics.hasListenerFor(principal.host))
    throw s3Error(
      'AccessDenied',
      'The Kafka listeners accept only local clients: configure notifications from the same machine.',
    )
  if (!host.auth.authorize(principal, onTopic(topic, AclOperation.WRITE)))
    throw s3Error(
      'AccessDenied',
      `the user ${principal.user} needs the permission WRITE on the topic ${topic}`,
    )
  const client = await host.topics.client(principal)
  const [found] = await client.refresh([topic]).finally(() => client.close())
  if (found?.errorCode !== 0 || found.isInternal)
    throw s3Error('InvalidArgument', `The topic ${topic} must exist, and must not be internal.`)
}
