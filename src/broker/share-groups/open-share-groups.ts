/**
 * Builds the parts of a broker that serve share groups, apart from their coordinator of members. None of them
 * has a timer, a topic or a file before a client uses a share group.
 */

import type { BackgroundTasks } from '../../base/background-tasks.ts'
import type { HostProcess } from '../../base/host-process.ts'
import { InterBrokerClient } from '../../cluster/inter-broker-client.ts'
import { ShareCoordinator } from '../../coordinator/share-coordinator.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal/topic-names.ts'
import type { SettingsAgreement } from '../../settings/agreement.ts'
import type { SettingsReader } from '../../settings/broker-settings.ts'
import type { TopicCreation } from '../admin/topic-creation.ts'
import type { Users } from '../authentication/users.ts'
import { withEvent } from '../groups/event-logger.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import { DeadLetters } from './dead-letters.ts'
import { ShareOffsets } from './share-offsets.ts'
import { ShareQueues } from './share-queues.ts'
import { ShareSessions } from './share-sessions.ts'
import { ShareStateClient } from './share-state-client.ts'
import { withNotices } from './state-notices.ts'

export interface ShareGroupParts
  extends Pick<
    BrokerCore,
    'config' | 'clock' | 'logger' | 'limitHits' | 'cluster' | 'authorizer' | 'internalTopics'
  > {
  readonly tasks: BackgroundTasks
  readonly host: HostProcess
  readonly users: Users
  readonly agreement: SettingsAgreement
  readonly settings: SettingsReader
  readonly topicCreation: TopicCreation
  /** Resolves when this broker knows all topics that exist. */
  readonly confirmMetadata: () => Promise<void>
}

export type ShareGroupRuntime = ReturnType<typeof openShareGroups>

export function openShareGroups(parts: ShareGroupParts) {
  const { clock, logger, cluster, settings, internalTopics } = parts
  const { metadata } = cluster
  const coordinator = new ShareCoordinator({
    tasks: parts.tasks,
    partitions: () =>
      metadata.findTopic(SHARE_STATE_TOPIC)?.partitions.length ??
      settings.value('share.coordinator.state.topic.num.partitions'),
    clock,
    logger: withEvent(logger, 'share-states'),
    world: {
      updatesPerSnapshot: settings.value('share.coordinator.snapshot.update.records.per.snapshot'),
      hasPartition: (topicId, index) => metadata.findTopicById(topicId)?.partitions[index] !== undefined,
      confirmMetadata: parts.confirmMetadata,
    },
  })
  cluster.onTopicDeleted.subscribe(() => coordinator.onTopicDeleted())
  const leaders = new InterBrokerClient(cluster)
  const timeoutMs = settings.value('share.coordinator.write.timeout.ms')
  const states = new ShareStateClient({ cluster, clock, internalTopics, coordinator, leaders, timeoutMs })
  const deadLetters = new DeadLetters({ ...parts, leaders })
  const queues = new ShareQueues({ ...parts, states, deadLetters })
  return {
    coordinator,
    states,
    groupCalls: withNotices(cluster, states, queues),
    queues,
    sessions: new ShareSessions(settings.value('group.share.max.share.sessions'), parts.host),
    offsets: new ShareOffsets(cluster, states, leaders, parts.confirmMetadata),
    close(): void {
      queues.close()
      states.close()
      coordinator.runtime.close()
    },
  }
}
