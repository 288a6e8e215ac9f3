/** Reads what each node has at the end of a run: its topics, its access rules, and its replicas' files. */

import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Address } from '../../src/base/network.ts'
import { findAcls } from '../../src/client/admin/acls.ts'
import type { TopicPartition } from '../../src/client/topic-partition.ts'
import { AclOperation, AclPermission, aclText, PatternType, ResourceType } from '../../src/security/acl.ts'
import { withClient } from '../support/clients/rotating-client.ts'
import { readBatches } from '../support/clients/wire.ts'
import { type ClusterNode, host } from '../support/harness/cluster/cluster.ts'
import { sleep, until } from '../support/harness/process.ts'
import { type Entry, entryOf } from '../workloads/records/values.ts'
import type { RuleList, TopicList } from './metadata-history.ts'

/** A filter that matches every access rule. */
const everyRule = {
  resourceType: ResourceType.ANY,
  resourceName: null,
  patternType: PatternType.ANY,
  principal: null,
  host: null,
  operation: AclOperation.ANY,
  permission: AclPermission.ANY,
}

/** Waits until all replicas of a topic are in sync. */
export function waitForReplicas(
  addresses: readonly Address[],
  topic: string,
  timeoutMs: number,
): Promise<unknown> {
  return withClient(addresses, client => {
    const areInSync = async () => {
      const [found] = await client.refresh([topic]).catch(() => [])
      return found?.partitions.every(({ replicas, inSync }) => inSync.length === replicas.length)
    }
    return until('all replicas to be in sync', areInSync, timeoutMs, 200)
  })
}

/**
 * Asks every node the same question. Waits a while until all answers are equal, because a node may learn of a
 * change a little later.
 */
export async function askEach<Answer extends { readonly node: string }>(
  nodes: readonly ClusterNode[],
  question: (node: ClusterNode) => Promise<Answer>,
  timeoutMs: number,
): Promise<Answer[]> {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    const answers = await Promise.all(nodes.map(question))
    const areEqual = new Set(answers.map(answer => JSON.stringify({ ...answer, node: '' }))).size === 1
    if (areEqual || performance.now() > deadline) return answers
    await sleep(200)
  }
}

/** Returns the access rules that a node has. */
export function listRulesOf({ name, port }: ClusterNode): Promise<RuleList> {
  return withClient([{ host, port }], async client => {
    const rules = (await findAcls(client, [everyRule])).map(aclText)
    return { node: name, rules: rules.sort() }
  })
}

/** Returns the topics that a node lists, except Kafka's internal ones. */
export function listTopicsOf({ name, port }: ClusterNode): Promise<TopicList> {
  return withClient([{ host, port }], async client => {
    const topics = (await client.refresh(null)).filter(({ isInternal }) => !isInternal)
    const sizes = topics.map(topic => [topic.name, topic.partitions.length] as const)
    return { node: name, topics: Object.fromEntries(sizes.sort(([a], [b]) => (a < b ? -1 : 1))) }
  })
}

/** Reads the segments of a replica. Must be called while its node is stopped. */
export async function readReplica(
  { logFolder }: ClusterNode,
  { topic, partition }: TopicPartition,
): Promise<Entry[]> {
  const folder = join(logFolder, `${topic}-${partition}`)
  const segments = (await readdir(folder).catch(() => [])).filter(file => /^\d+\.log$/.test(file)).sort()
  const entries: Entry[] = []
  for (const segment of segments)
    for (const record of readBatches(await readFile(join(folder, segment)))) entries.push(entryOf(record))
  return entries
}
