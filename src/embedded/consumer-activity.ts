/**
 * Tells whether the member of a group has begun to read. A group is stable before its members have asked
 * where their partitions end, so a consumer that begins at the end would miss a record written at that
 * moment. Its first fetch shows that it has its place.
 *
 * A fetch does not name its group, so it counts for the members with its client id. This file keeps the last
 * fetch and the last join of each connection, as long as the connection is open. Where the broker assigns, a
 * member joins in this sense whenever it reports other partitions than before.
 *
 * It also keeps the topics for which members of share groups wait. A full reset deletes their groups, and the
 * records that arrive before they notice it must not count as old ones.
 */

import type { ConsumerObserver } from '../broker/dispatch/broker-context.ts'
import type { FetchSessionPartition } from '../broker/fetching/fetch-sessions.ts'
import type { RequestContext } from '../broker/requests/request-context.ts'
import type { ClientSession } from '../broker/requests/session.ts'
import { JOIN_EPOCH } from '../coordinator/groups/heartbeat/members.ts'
import type { ShareHeartbeat } from '../coordinator/groups/share/share-group.ts'
import { fitsTopicName } from '../storage/log/segment-names.ts'

/** The most topics that are remembered for one member. The memory of groups does not count them. */
const AWAITED_TOPICS_MAX = 1_000

interface Activity {
  join?: { readonly groupId: string; readonly owned?: string; readonly at: number }
  /** The id by which the member knows each subscribed topic. Undefined if it did not exist. */
  share?: { readonly groupId: string; readonly topicIds: Map<string, string | undefined> } | undefined
  fetch?: {
    readonly clientId: string
    readonly partitions: readonly FetchSessionPartition[]
    readonly at: number
  }
}

export class ConsumerActivity implements ConsumerObserver {
  readonly #connections = new Map<ClientSession, Activity>()
  /** Numbers the requests, because two of them may have the same time. */
  #sequence = 0

  onJoin({ session }: RequestContext, groupId: string): void {
    this.#activityOf(session).join = { groupId, at: ++this.#sequence }
  }

  onHeartbeat({ session }: RequestContext, groupId: string, owned: object | null): void {
    if (owned === null) return
    const activity = this.#activityOf(session)
    const { join } = activity
    const text = JSON.stringify(owned)
    // Some clients list their partitions in each heartbeat.
    if (join?.groupId === groupId && join.owned === text) return
    activity.join = { groupId, owned: text, at: ++this.#sequence }
  }

  onShareHeartbeat(
    { session, broker }: RequestContext,
    { groupId, memberEpoch, subscribedTopicNames }: ShareHeartbeat,
    assigned: readonly { topicId: string }[],
  ): void {
    const { metadata } = broker.cluster
    const activity = this.#activityOf(session)
    if (subscribedTopicNames) {
      // A reset may have come while the response waited. So only an assignment replaces an id.
      const earlier = memberEpoch === JOIN_EPOCH ? undefined : activity.share?.topicIds
      const idOf = (name: string) =>
        earlier?.has(name) ? earlier.get(name) : metadata.findTopic(name)?.topicId
      const names = subscribedTopicNames.filter(fitsTopicName).slice(0, AWAITED_TOPICS_MAX)
      activity.share = { groupId, topicIds: new Map(names.map(name => [name, idOf(name)])) }
    }
    for (const { topicId } of assigned) {
      const name = metadata.findTopicById(topicId)?.name ?? ''
      if (activity.share?.topicIds.has(name)) activity.share.topicIds.set(name, topicId)
    }
  }

  onShareLeave({ session }: RequestContext): void {
    this.#activityOf(session).share = undefined
  }

  outdatedTopicsOf({ broker }: RequestContext, groupId: string): Set<string> {
    const names = new Set<string>()
    for (const { share } of this.#connections.values())
      for (const [name, topicId] of share?.groupId === groupId ? share.topicIds : [])
        if (broker.cluster.metadata.findTopic(name)?.topicId !== topicId) names.add(name)
    return names
  }

  onFetch({ session, clientId }: RequestContext, partitions: readonly FetchSessionPartition[]): void {
    this.#activityOf(session).fetch = { clientId: clientId ?? '', partitions, at: ++this.#sequence }
  }

  /** Returns a client's last fetch on each connection, unless it came before the group's last rebalance. */
  fetchesOf(clientId: string, groupId: string): (readonly FetchSessionPartition[])[] {
    const activities = [...this.#connections.values()]
    const joinedAt = activities.reduce(
      (last, { join }) => (join?.groupId === groupId ? Math.max(last, join.at) : last),
      0,
    )
    return activities.flatMap(({ fetch }) =>
      fetch?.clientId === clientId && fetch.at > joinedAt ? [fetch.partitions] : [],
    )
  }

  #activityOf(session: ClientSession): Activity {
    const known = this.#connections.get(session)
    if (known) return known
    const activity = {}
    if (session.isClosed) return activity
    this.#connections.set(session, activity)
    session.onClose(() => this.#connections.delete(session))
    return activity
  }
}
