/**
 * Metadata: returns the brokers, and the topics with their partitions and leaders.
 *
 * If a requested topic does not exist, the broker creates it, provided that the request and
 * `auto.create.topics.enable` allow this. The response then waits until clients can use the topic. Otherwise
 * it would contain LEADER_NOT_AVAILABLE, and the client would have to ask again. The response also waits for
 * a topic that another client is creating.
 *
 * Versions:
 *
 * - v0: an empty list of topics means all topics. Later versions use null for this.
 * - v4: the client can tell the broker not to create topics.
 * - v10: the response contains topic ids.
 * - v12: the request can identify topics by id.
 */
import { nodesOf, type TopicImage } from '../../cluster/metadata/metadata.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { Metadata, type MetadataRequestTopic, type MetadataTopic } from '../../protocol/messages/metadata.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { Operation } from '../../security/acl.ts'
import { findTopicNameFault } from '../../storage/log/segment-names.ts'
import type { RequestContext } from '../context.ts'
import { leadershipOf } from '../partition-leadership.ts'
import { isAllowedOnTopic, isGrantedOnTopic, mayCreateTopic } from '../requests/access.ts'
import { clusterOperations, NOT_ASKED, topicOperations } from '../requests/authorized-operations.ts'
import { brokerAddresses } from '../requests/broker-addresses.ts'
import { handler } from '../requests/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const metadata = handler(Metadata, {
  versions: [0, 13],
  notes: 'When a request creates a topic, the response already contains its leaders.',
  async handle(request, context) {
    const { broker, version } = context
    const { cluster } = broker
    const topics = await describeTopics(request, context)
    return {
      brokers: brokerAddresses(context),
      clusterId: cluster.clusterId,
      controllerId: cluster.controllerId,
      topics,
      clusterAuthorizedOperations:
        version <= 10 && request.includeClusterAuthorizedOperations ? clusterOperations(context) : NOT_ASKED,
    }
  },
})

const { DESCRIBE } = Operation

type Request = RequestOf<typeof Metadata>

async function describeTopics(request: Request, context: RequestContext): Promise<MetadataTopic[]> {
  const { cluster } = context.broker
  const wantsAll = request.topics === null || (context.version === 0 && request.topics.length === 0)
  if (wantsAll) {
    const visible = [...cluster.metadata.topics].filter(({ name }) =>
      isAllowedOnTopic(context, DESCRIBE, name),
    )
    const topics = await Promise.all(visible.map(topic => cluster.whenUsable(topic)))
    return topics.filter(topic => topic !== undefined).map(topic => describe(topic, request, context))
  }
  const wanted = request.topics!
  if (context.version < IDS_SINCE && wanted.some(one => one.name === null || one.topicId !== ZERO_UUID)) {
    return wanted.map(({ name, topicId }) =>
      unknownTopic({ name: name ?? '', topicId }, ErrorCode.INVALID_REQUEST),
    )
  }
  return Promise.all(withoutRepetition(wanted).map(one => describeWanted(one, request, context)))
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

async function describeWanted(
  wanted: MetadataRequestTopic,
  request: Request,
  context: RequestContext,
): Promise<MetadataTopic> {
  const { cluster } = context.broker
  if (wanted.name === null || wanted.topicId !== ZERO_UUID) {
    const known = cluster.metadata.findTopicById(wanted.topicId)
    if (known && !isGrantedOnTopic(context, DESCRIBE, known.name))
      return unknownTopic({ name: null, topicId: wanted.topicId }, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    const topic = await cluster.whenUsable(known)
    return topic ? describe(topic, request, context) : unknownTopic(wanted, ErrorCode.UNKNOWN_TOPIC_ID)
  }
  if (!isGrantedOnTopic(context, DESCRIBE, wanted.name))
    return unknownTopic(wanted, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  const topic = await cluster.whenUsable(cluster.metadata.findTopic(wanted.name))
  if (topic) return describe(topic, request, context)
  // A request may name tens of thousands of unknown topics, so no error is thrown for each of them.
  if (findTopicNameFault(wanted.name)) return unknownTopic(wanted, ErrorCode.INVALID_TOPIC_EXCEPTION)
  if (!mayCreate(request, context)) return unknownTopic(wanted, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  if (!mayCreateTopic(context, wanted.name)) return unknownTopic(wanted, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  try {
    return describe(await createOnUse(wanted.name, context), request, context)
  } catch (error) {
    return unknownTopic(wanted, wireErrorOf(error, context.broker).errorCode)
  }
}

function mayCreate({ allowAutoTopicCreation }: Request, { broker }: RequestContext): boolean {
  return allowAutoTopicCreation && broker.config.value('auto.create.topics.enable')
}

async function createOnUse(name: string, { broker }: RequestContext): Promise<TopicImage> {
  const { internalTopics, topicCreation } = broker
  const internal = internalTopics.find(name)
  return internal ? internalTopics.require(internal) : topicCreation.createOnUse(name)
}

function describe(topic: TopicImage, request: Request, context: RequestContext): MetadataTopic {
  const { cluster, internalTopics } = context.broker
  const partitions = topic.partitions.map((image, partitionIndex) => {
    return { ...leadershipOf(cluster, topic, partitionIndex), partitionIndex, replicaNodes: nodesOf(image) }
  })
  return {
    errorCode: ErrorCode.NONE,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: internalTopics.isInternal(topic.name),
    partitions,
    topicAuthorizedOperations: request.includeTopicAuthorizedOperations
      ? topicOperations(context, topic.name)
      : NOT_ASKED,
  }
}

function unknownTopic({ name, topicId }: MetadataRequestTopic, errorCode: number): MetadataTopic {
  return { errorCode, name, topicId, partitions: [] }
}
