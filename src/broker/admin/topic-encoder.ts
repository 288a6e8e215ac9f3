/**
 * Encodes the topics of Metadata responses. For all topics of a large cluster, that is 8 MB.
 *
 * - The work is done in slices, within the budget of the request.
 * - The bytes of a topic are kept and shared by the responses, until its stamp changes (`find-leadership`).
 *   Nobody has to report a change, so nobody can forget to.
 * - Nothing that is kept depends on the client. The caller checks which topics the client may see.
 */

import type { Cluster } from '../../cluster/cluster.ts'
import { leadershipStamps, livenessStamp } from '../../cluster/leadership/find-leadership.ts'
import { nodesOf, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { encode, encoderOf } from '../../protocol/codec.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MetadataResponseTopic, type MetadataTopic } from '../../protocol/messages/metadata.ts'
import { RequestBudget } from '../../protocol/request-budget.ts'
import type { EncodedArray } from '../../protocol/schema.ts'
import { Writer } from '../../protocol/writer.ts'
import { leadershipOf } from './partition-leadership.ts'

/** A topic to describe, or the answer for one that is not described. */
export type TopicToDescribe = TopicImage | MetadataTopic

/** How a client wants its topics. */
export interface TopicFormat {
  readonly version: number
  /** Returns what the client may do with a topic. Undefined if it has not asked. */
  readonly operationsOn: ((name: string) => number) | undefined
}

interface Kept {
  readonly version: number
  readonly stamp: string
  readonly bytes: Buffer
}

/** A smaller topic is encoded again, because a buffer of its own would take more memory than its bytes. */
const KEPT_PARTITIONS_MIN = 8
/** Number of versions in which a topic is kept. Each takes about 42 bytes for a partition. */
const VERSIONS_MAX = 4
/** Number of topics and partitions after which the time is looked at. */
const STEP = 256
/** Number of times that a response is encoded at most, if brokers come or go in the meantime. */
const ATTEMPTS_MAX = 3

export class TopicEncoder {
  readonly #cluster: Cluster
  readonly #isInternal: (name: string) => boolean
  /** A change of a topic replaces its image, and so discards what was kept. */
  readonly #kept = new WeakMap<TopicImage, readonly Kept[]>()
  /** Number of partitions that were encoded since the start. */
  encodedPartitions = 0

  constructor(cluster: Cluster, isInternal: (name: string) => boolean) {
    this.#cluster = cluster
    this.#isInternal = isInternal
  }

  async encode(
    topics: readonly TopicToDescribe[],
    format: TopicFormat,
    budget = new RequestBudget(),
  ): Promise<EncodedArray> {
    let parts: Buffer[] = []
    let liveness: string | undefined
    let attempts = 1
    for (let at = 0; at < topics.length;) {
      const writer = new Writer()
      const slice = this.#writeSlice(writer, topics, at, format, budget)
      parts.push(...budget.charge(writer.finish()))
      at = slice.end
      if (!slice.pause) break
      liveness ??= livenessStamp(this.#cluster)
      await slice.pause
      // The response must not name a leader that is missing in its list of brokers.
      if (liveness !== livenessStamp(this.#cluster) && attempts++ < ATTEMPTS_MAX)
        [at, parts, liveness] = [0, [], undefined]
    }
    return { length: topics.length, parts }
  }

  /** Writes topics until none is left, or the time of this turn is used up. */
  #writeSlice(
    writer: Writer,
    topics: readonly TopicToDescribe[],
    from: number,
    format: TopicFormat,
    budget: RequestBudget,
  ) {
    const write = encoderOf(MetadataResponseTopic, format.version)
    let stampOf: ReturnType<typeof leadershipStamps> | undefined
    let work = 0
    for (let at = from; at < topics.length; at++) {
      if (work >= STEP) {
        const pause = budget.pause()
        if (pause) return { end: at, pause }
        work = 0
      }
      const topic = topics[at]!
      work += 1 + topic.partitions.length
      if ('errorCode' in topic) write(writer, topic)
      else if (format.operationsOn || topic.partitions.length < KEPT_PARTITIONS_MIN)
        write(writer, this.#describe(topic, format))
      else {
        stampOf ??= leadershipStamps(this.#cluster)
        const stamp = stampOf(topic)
        if (stamp === undefined) write(writer, this.#describe(topic, format))
        else writer.batches([this.#bytesOf(topic, stamp, format)])
      }
    }
    return { end: topics.length, pause: undefined }
  }

  #bytesOf(topic: TopicImage, stamp: string, format: TopicFormat): Buffer {
    const { version } = format
    const valid = (this.#kept.get(topic) ?? []).filter(one => one.stamp === stamp)
    const known = valid.find(one => one.version === version)
    if (known) return known.bytes
    const encoded = encode(MetadataResponseTopic, version, this.#describe(topic, format))
    // The encoded bytes are a slice of a larger block, which they would keep in memory.
    const bytes = Buffer.alloc(encoded.length, encoded)
    this.#kept.set(topic, [{ version, stamp, bytes }, ...valid].slice(0, VERSIONS_MAX))
    return bytes
  }

  #describe(topic: TopicImage, { operationsOn }: TopicFormat): MetadataTopic {
    const { name, topicId } = topic
    this.encodedPartitions += topic.partitions.length
    const partitions = topic.partitions.map((image, partitionIndex) => {
      const { errorCode, leaderId, leaderEpoch, isrNodes, offlineReplicas } = leadershipOf(
        this.#cluster,
        topic,
        partitionIndex,
      )
      const replicaNodes = nodesOf(image)
      return { errorCode, partitionIndex, leaderId, leaderEpoch, replicaNodes, isrNodes, offlineReplicas }
    })
    const described = {
      errorCode: ErrorCode.NONE,
      name,
      topicId,
      isInternal: this.#isInternal(name),
      partitions,
    }
    return operationsOn ? { ...described, topicAuthorizedOperations: operationsOn(name) } : described
  }
}
