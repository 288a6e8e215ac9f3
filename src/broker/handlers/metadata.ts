/**
 * Metadata: returns the brokers, and the topics with their partitions and leaders.
 *
 * If a requested topic does not exist, the broker creates it, provided that the request and
 * `auto.create.topics.enable` allow this. As in Kafka, the response has an error for the topic, and the
 * client must ask again. Listing it at once would hide that some do not, such as `subscribe` of kafkajs.
 *
 * Unlike Kafka's, the response waits until clients can use the topic, so the next request succeeds. It also
 * waits for a topic that another client is creating.
 *
 * There is one exception. A group's leader that creates a topic this way assigns none of its partitions.
 * kafka-go joins again only if the topic is still missing right afterwards, as it is in Kafka, and would
 * otherwise never consume it. So a leader gets the error once more after it has sent that assignment.
 *
 * For `loggerhead/queue`, the response also waits until the topic has become a queue (`topic-adoption`).
 *
 * Versions:
 *
 * - v0: an empty list of topics means all topics. Later versions use null for this.
 * - v4: the client can tell the broker not to create topics.
 * - v10: the response contains topic ids.
 * - v12: the request can identify topics by id.
 */

import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { Metadata, type MetadataRequestTopic, type MetadataTopic } from '../../protocol/messages/metadata.ts'
import { ownTopicConfigsOf } from '../../protocol/queue-topics.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { AclOperation } from '../../security/acl.ts'
import { ownerOf } from '../../security/authorizer.ts'
import { validateTopicName } from '../../storage/log/segment-names.ts'
import { adoptTopic } from '../admin/topic-adoption.ts'
import type { TopicToDescribe } from '../admin/topic-encoder.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import {
  isAllowedOnTopic,
  isGrantedOnNamedTopic,
  isGrantedOnTopic,
  mayCreateTopic,
} from '../requests/access.ts'
import { clusterOperations, OPERATIONS_OMITTED, topicOperations } from '../requests/authorized-operations.ts'
import { brokerAddresses } from '../requests/broker-addresses.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const metadata = handler(Metadata, {
  versions: [0, 13],
  kind: 'query',
  notes:
    'A request that creates a topic gets UNKNOWN_TOPIC_OR_PARTITION (3), and the next one gets its leaders. The list of all topics leaves out the logs of services.',
  encodesParts: true,
  async handle(request, context) {
    const { broker, version } = context
    const { cluster } = broker
    const operationsOn = request.includeTopicAuthorizedOperations
      ? (name: string) => topicOperations(context, name)
      : undefined
    const found = await findTopics(request, context)
    // The topics are encoded apart from the response, so `respond` does not see their errors.
    const failed = found.filter(one => 'errorCode' in one).find(one => !('isJustCreated' in one))
    if (failed) context.session.usage?.recordError(Metadata.name, failed.errorCode, failed.name ?? undefined)
    const topics = await broker.topicEncoder.encode(found, { version, operationsOn }, budgetOf(context))
    return {
      brokers: brokerAddresses(context),
      clusterId: cluster.clusterId,
      controllerId: cluster.controllerIdForClients,
      topics,
      clusterAuthorizedOperations:
        version <= 10 && request.includeClusterAuthorizedOperations
          ? clusterOperations(context)
          : OPERATIONS_OMITTED,
    }
  },
})

const { DESCRIBE, WRITE } = AclOperation
/** Number of topics after which the time of the turn is looked at. */
const TOPICS_PER_STEP = 256
/** Long enough for SyncGroup and OffsetFetch. A later request belongs to the next rebalance. */
const REPEATED_ERROR_MS = 2_000

type Request = RequestOf<typeof Metadata>
/** The error for a topic that the request has created is a normal step, and no mistake of the client. */
type CreatedTopic = MetadataTopic & { readonly isJustCreated: true }

/** Returns all topics that the client may see. Its patterns must not match logs that it cannot read. */
async function findAll({ includeServiceLogs }: Request, context: HandlerContext): Promise<TopicImage[]> {
  const { cluster, internalTopics } = context.broker
  const visible: TopicImage[] = []
  let count = 0
  for (const known of [...cluster.metadata.topics]) {
    if (++count % TOPICS_PER_STEP === 0) await budgetOf(context).pause()
    if (!includeServiceLogs && internalTopics.isServiceLog(known.name)) continue
    const topic = isAllowedOnTopic(context, DESCRIBE, known.name) && (await cluster.whenUsable(known))
    if (topic) visible.push(topic)
  }
  return visible
}

async function findTopics(request: Request, context: HandlerContext): Promise<TopicToDescribe[]> {
  if (request.topics === null || (context.version === 0 && request.topics.length === 0))
    return findAll(request, context)
  const wanted = request.topics
  if (context.version < IDS_SINCE && wanted.some(one => one.name === null || one.topicId !== ZERO_UUID)) {
    return wanted.map(({ name, topicId }) =>
      unknownTopic({ name: name ?? '', topicId }, ErrorCode.INVALID_REQUEST),
    )
  }
  return budgetOf(context).startEach(withoutRepetition(wanted), topic => findWanted(topic, request, context))
}

/** Removes duplicates, because the response contains each topic only once, as in Kafka. */
function withoutRepetition(topics: readonly MetadataRequestTopic[]): MetadataRequestTopic[] {
  return [...new Map(topics.map(one => [`${one.topicId} ${one.name}`, one])).values()]
}

/**
 * The first version in which a client may request topics by id. Versions 10 and 11 have a field for the id,
 * but clients must not use it (KAFKA-12701).
 */
const IDS_SINCE = 12

async function findWanted(
  wanted: MetadataRequestTopic,
  request: Request,
  context: HandlerContext,
): Promise<TopicToDescribe | CreatedTopic> {
  const { cluster } = context.broker
  if (wanted.name === null || wanted.topicId !== ZERO_UUID) {
    const known = cluster.metadata.findTopicById(wanted.topicId)
    if (known && !isGrantedOnTopic(context, DESCRIBE, known.name))
      return unknownTopic({ name: null, topicId: wanted.topicId }, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    const topic = await cluster.whenUsable(known)
    return topic ?? unknownTopic(wanted, ErrorCode.UNKNOWN_TOPIC_ID)
  }
  if (!isGrantedOnNamedTopic(context, DESCRIBE, wanted.name))
    return unknownTopic(wanted, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  const topic = await cluster.whenUsable(cluster.metadata.findTopic(wanted.name))
  if (topic && request.addsJobs && isAllowedOnTopic(context, WRITE, topic.name))
    // After an error, the client adds no job, because the topic would not keep it.
    return adoptTopic(cluster, topic, 'jobs').then(
      () => topic,
      error => unknownTopic(wanted, wireErrorOf(error, context.broker).errorCode),
    )
  if (topic) return repeatsError(wanted.name, context) ? justCreated(wanted, context) : topic
  // A request may name tens of thousands of unknown topics, so no error is thrown for each of them.
  if (validateTopicName(wanted.name)) return unknownTopic(wanted, ErrorCode.INVALID_TOPIC_EXCEPTION)
  if (!mayCreate(request, context)) return unknownTopic(wanted, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  if (!mayCreateTopic(context, wanted.name)) return unknownTopic(wanted, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  try {
    await createOnUse(wanted.name, request, context)
    const { session, broker } = context
    if (session.isAssigning) session.newTopic = { name: wanted.name, createdAt: broker.clock.mono() }
    return justCreated(wanted, context)
  } catch (error) {
    return unknownTopic(wanted, wireErrorOf(error, context.broker).errorCode)
  }
}

function justCreated(wanted: MetadataRequestTopic, { session }: HandlerContext): CreatedTopic {
  const errorCode = session.release?.newTopicError ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  return { ...unknownTopic(wanted, errorCode), isJustCreated: true }
}

/** Returns true at most once, if a leader asks for the topic that its assignment has just left out. */
function repeatsError(name: string, { session, broker }: HandlerContext): boolean {
  if (session.newTopic?.name !== name) return false
  const { createdAt } = session.newTopic
  session.newTopic = undefined
  return !session.isAssigning && broker.clock.mono() - createdAt < REPEATED_ERROR_MS
}

function mayCreate({ allowAutoTopicCreation }: Request, { broker }: HandlerContext): boolean {
  return allowAutoTopicCreation && broker.config.value('auto.create.topics.enable')
}

async function createOnUse(name: string, request: Request, { broker, session }: HandlerContext) {
  const { internalTopics, topicCreation } = broker
  const internal = internalTopics.find(name)
  if (internal) return internalTopics.require(internal)
  const owner = ownerOf(session.user)
  if (!request.createsOwnTopics) return topicCreation.createOnUse(name, { owner })
  const configs = ownTopicConfigsOf(name).map(([name, value]) => ({ name, value }))
  return topicCreation.createOnUse(name, { owner, configs }).catch(error => {
    // During a rolling upgrade, the controller may not know the setting yet.
    if (!(error instanceof KafkaError && error.error === 'INVALID_CONFIG')) throw error
    return topicCreation.createOnUse(name, { owner })
  })
}

function unknownTopic({ name, topicId }: MetadataRequestTopic, errorCode: number): MetadataTopic {
  return { errorCode, name, topicId, partitions: [] }
}
