/** Counts the topics that each user has created, and their replicas on each broker. */
import { OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import type { PartitionImage } from './metadata-records.ts'
import { nodesOf } from './partition-image.ts'

export class TopicOwners {
  readonly #byTopicId = new Map<string, string>()
  readonly #topics = new OwnerQuota()
  readonly #replicas = new Map<number, OwnerQuota>()

  ownerOf(topicId: string): QuotaOwner {
    return this.#byTopicId.get(topicId)
  }

  topicsOf(owner: QuotaOwner): number {
    return this.#topics.heldBy(owner)
  }

  /** Without an owner, returns the number of replicas that have none. */
  replicasOf(owner: QuotaOwner, nodeId: number): number {
    const replicas = this.#replicasOn(nodeId)
    return owner === undefined ? replicas.used - replicas.owned : replicas.heldBy(owner)
  }

  /** Call this only while none of the topic's partitions is counted. */
  assign(topicId: string, owner: QuotaOwner): void {
    this.#topics.add(this.ownerOf(topicId), -1)
    this.#topics.add(owner, 1)
    if (owner === undefined) this.#byTopicId.delete(topicId)
    else this.#byTopicId.set(topicId, owner)
  }

  count(topicId: string, image: PartitionImage, step: 1 | -1): void {
    for (const nodeId of nodesOf(image)) this.#replicasOn(nodeId).add(this.ownerOf(topicId), step)
  }

  #replicasOn(nodeId: number): OwnerQuota {
    if (!this.#replicas.has(nodeId)) this.#replicas.set(nodeId, new OwnerQuota())
    return this.#replicas.get(nodeId)!
  }
}
