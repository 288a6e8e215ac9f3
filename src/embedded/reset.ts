/** Returns a running broker or cluster to the state in which it was new. */
import type { BrokerContext } from '../broker/context.ts'
import { ConfigResource } from '../cluster/metadata/metadata.ts'
import { KV_TOPIC } from '../kv/region/region-log.ts'
import { emptyStore } from './kv/empty-store.ts'
import type { Nodes } from './nodes.ts'
import { createTopicsThere, deleteTopicsThere, type NewTopic } from './topics.ts'

/** Resets the same broker or cluster again and again, one time after the other. */
export class Resets {
  readonly #nodes: Nodes
  readonly #topics: readonly NewTopic[]
  #last: Promise<void> = Promise.resolve()

  /** `topics` are those that exist after each reset. */
  constructor(nodes: Nodes, topics: readonly NewTopic[]) {
    this.#nodes = nodes
    this.#topics = topics
  }

  /** Calls `prepare`, and then resets the contents. */
  run(prepare: () => Promise<void> | void): Promise<void> {
    this.#last = this.#last
      .catch(() => {})
      .then(prepare)
      .then(() => this.#nodes.onController(context => resetContents(context, this.#topics)))
      .then(() => emptyStore(this.#nodes))
      .then(() => this.#nodes.resetServices())
    return this.#last
  }
}

/**
 * Deletes all topics, quotas and changed settings, and creates the given topics. The counter for producer ids
 * is not reset, because no id may be assigned twice.
 */
async function resetContents(context: BrokerContext, topics: readonly NewTopic[]): Promise<void> {
  // The key-value store stays open, and is emptied by its own commands.
  const topicsToDelete = [...context.cluster.metadata.topics].filter(({ name }) => name !== KV_TOPIC)
  // Deletion and creation begin in the same turn of the event loop. Otherwise a client could create one of
  // these topics in between.
  await Promise.all([
    deleteTopicsThere(context, topicsToDelete),
    removeQuotas(context),
    removeSettings(context),
    createTopicsThere(context, topics),
  ])
}

/**
 * Removes all changed settings except those of topics. The settings of a topic are deleted together with the
 * topic.
 */
async function removeSettings({ cluster }: BrokerContext): Promise<void> {
  const types = Object.values(ConfigResource).filter(type => type !== ConfigResource.TOPIC)
  const resources = types.flatMap(type =>
    Array.from(cluster.metadata.resourcesOf(type), name => ({ type, name })),
  )
  const nothing: ReadonlyMap<string, string> = new Map()
  await Promise.all(
    resources.map(({ type, name }) => cluster.admin.alterConfigs(type, name, () => nothing, false)),
  )
}

async function removeQuotas({ cluster }: BrokerContext): Promise<void> {
  const alterations = Array.from(cluster.metadata.clientQuotas.all, ({ entity, values }) => ({
    entity,
    ops: Array.from(values.keys(), key => ({ key, value: 0, remove: true })),
  }))
  if (alterations.length > 0) await cluster.admin.alterClientQuotas(alterations, false)
}
