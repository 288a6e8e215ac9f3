/** Defines how state machines create and delete their topics, whichever broker is the controller. */

import type { QuotaOwner } from '../base/owner-quota.ts'
import type { NewTopicSpec } from '../cluster/controller/controller.ts'
import type { TopicImage } from '../cluster/metadata/metadata-image.ts'

/** A topic that a client wants to create. */
export interface RequestedTopic {
  name: string
  owner?: QuotaOwner
  partitions: number
  replicationFactor: number
  assignments: NewTopicSpec['assignments']
  configs: readonly { name: string; value: string | null }[]
}

export interface TopicAdmin {
  /** Returns a topic, and creates it if necessary. */
  createOnUse(name: string, options?: Partial<RequestedTopic>): Promise<TopicImage>
  /** Like `createOnUse`, but throws TOPIC_ALREADY_EXISTS if there is such a topic. */
  createNew(name: string, options: Partial<RequestedTopic>): Promise<TopicImage>
  /** Deletes a topic if it still exists. It checks no rights. */
  delete(topicId: string): Promise<void>
}
