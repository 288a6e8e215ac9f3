/**
 * ElectLeaders: lets the preferred leader of each partition take over, which is the broker of its first
 * replica. It does so only if that replica is in sync.
 *
 * An unclean election (type 1) is for a partition that has lost a majority of its replicas for good. The
 * best copy then goes on alone, and may lack acknowledged records. If a majority can be reached, it elects a
 * leader that has all of them. With `allowEmpty`, a partition that has no copy left begins again.
 *
 * If a client requests an election for all partitions (null), the response omits those that need none, as in
 * Kafka.
 */

import type { Cluster } from '../../cluster/cluster.ts'
import { nodesOf, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { ElectionType, ElectLeaders } from '../../protocol/messages/elect-leaders.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { NO_ERROR, type WireError, wireErrorOf } from '../requests/wire-error.ts'

const { PREFERRED, UNCLEAN } = ElectionType

export const electLeaders = handler(ElectLeaders, {
  versions: [0, 2],
  notes:
    'An unclean election lets the best remaining replica continue alone after the majority is lost. It ' +
    'is not held while a majority is reachable.',
  isForController: ({ electionType }) => electionType === UNCLEAN,
  async handle({ electionType, topicPartitions, allowEmpty }, context) {
    const { broker } = context
    if (electionType !== PREFERRED && electionType !== UNCLEAN) {
      const errorMessage = `Unknown election type ${electionType}`
      const refusal = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }
      return { errorCode: refusal.errorCode, ...answer(topicPartitions ?? [], () => refusal) }
    }
    const { cluster } = broker
    const wanted = topicPartitions ?? (await findDue(electionType, broker))
    const budget = budgetOf(context)
    const places = wanted.flatMap(({ topic, partitions }) => partitions.map(index => ({ topic, index })))
    // A repeated partition has one election.
    const found = new Map<string, Election | KafkaError>()
    const due = await budget.startEach(places, ({ topic, index }) => {
      const key = `${index} ${topic}`
      if (!found.has(key)) found.set(key, findElection(cluster, topic, index, electionType))
      return found.get(key)!
    })
    const elections = [...found.values()].flatMap(one => (one instanceof KafkaError ? [] : [one]))
    const failures = new Map<Election, unknown>()
    if (electionType === PREFERRED) await cluster.restoreLeaders(elections)
    else
      await budget.startEach(elections, election =>
        cluster.assignments.recover(...election, allowEmpty).catch(error => failures.set(election, error)),
      )
    const results = due.map(one => {
      const failure = failures.get(one as Election)
      return failure ? wireErrorOf(failure, broker) : resultOf(one, electionType, broker)
    })
    let next = 0
    const { replicaElectionResults } = answer(wanted, () => results[next++]!)
    if (topicPartitions) return { replicaElectionResults }
    return { replicaElectionResults: replicaElectionResults.map(withoutNeedless) }
  },
})

type Topics = NonNullable<RequestOf<typeof ElectLeaders>['topicPartitions']>

/** Returns all topics, each with the partitions that need an election of this type. */
async function findDue(type: number, { cluster, foregroundWork }: BrokerContext): Promise<Topics> {
  const topics: Topics[number][] = []
  for (const topic of [...cluster.metadata.topics]) {
    const partitions = topic.partitions.flatMap((image, index) => {
      const { leaderId } = cluster.leadershipOf(topic, index)
      return (type === PREFERRED ? leaderId !== nodesOf(image)[0] : leaderId < 0) ? index : []
    })
    topics.push({ topic: topic.name, partitions })
    await foregroundWork.pause()
  }
  return topics
}

function answer(topics: Topics, nextResult: () => WireError) {
  const replicaElectionResults = topics.map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions.map(partitionId => ({ partitionId, ...nextResult() })),
  }))
  return { replicaElectionResults }
}

function withoutNeedless({ topic, partitionResult }: ReturnType<typeof answer>['replicaElectionResults'][0]) {
  const isNeedless = ({ errorCode }: WireError) => errorCode === ErrorCode.ELECTION_NOT_NEEDED
  return { topic, partitionResult: partitionResult.filter(one => !isNeedless(one)) }
}

type Election = readonly [TopicImage, partition: number]

/** Returns a partition whose preferred leader can take over, or the error that says why none can. */
function findElection(cluster: Cluster, topic: string, index: number, type: number): Election | KafkaError {
  const unknown = (what: string) => new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `No such ${what}`)
  const image = cluster.metadata.findTopic(topic)
  if (!image) return unknown(`topic as ${topic}`)
  const partition = image.partitions[index]
  if (!partition) return unknown(`partition as ${topic}-${index}`)
  const { leaderId, inSync } = cluster.leadershipOf(image, index)
  const preferred = nodesOf(partition)[0]!
  if (type !== PREFERRED) {
    if (leaderId < 0) return [image, index]
    return new KafkaError('ELECTION_NOT_NEEDED', `${topic}-${index} already has a leader`)
  }
  if (leaderId === preferred)
    return new KafkaError('ELECTION_NOT_NEEDED', `${topic}-${index} already has its preferred leader`)
  if (inSync.includes(preferred)) return [image, index]
  const text = `the replica of ${topic}-${index} on broker ${preferred} is not in sync`
  return new KafkaError('PREFERRED_LEADER_NOT_AVAILABLE', text)
}

function resultOf(election: Election | KafkaError, type: number, broker: BrokerContext): WireError {
  if (election instanceof KafkaError) return wireErrorOf(election, broker)
  const [image, index] = election
  const preferred = nodesOf(image.partitions[index]!)[0]
  const { leaderId } = broker.cluster.leadershipOf(image, index)
  if (type !== PREFERRED ? leaderId >= 0 : leaderId === preferred) return NO_ERROR
  const elected = type === PREFERRED ? `broker ${preferred}` : 'the most up-to-date replica'
  const text = `${elected} did not become the leader of ${image.name}-${index} in time`
  return wireErrorOf(new KafkaError('REQUEST_TIMED_OUT', text), broker)
}
