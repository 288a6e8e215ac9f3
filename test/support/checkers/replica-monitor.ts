/**
 * Looks into the brokers of a simulated cluster, and compares their replicas.
 *
 * While the cluster runs, no two replicas may lead in the same term, and no term and no commit may go back in
 * a running broker. In the end, all replicas must be equal.
 */
import type { Broker } from '../../../src/broker/broker.ts'
import type { Replica } from '../../../src/cluster/replica/replica.ts'
import { nodeOf } from '../../../src/cluster/replica/replica-id.ts'
import { METADATA_TOPIC } from '../../../src/protocol/internal/topic-names.ts'
import { bytesFrom } from './replica-contents.ts'

interface ClusterNode {
  readonly id: number
  /** Undefined while the node is down. */
  readonly broker: Broker | undefined
}

interface ClusterNodes {
  /** The members of the cluster. */
  readonly all: readonly ClusterNode[]
  /** Every node, whether it is a member or not, in the order of the ids. */
  readonly machines: readonly ClusterNode[]
}

const EVERYWHERE = [METADATA_TOPIC, '__kv']

interface Seen {
  term: number
  committedEnd: number
  cleanedTo: number
  isLeader: boolean
}

export class ReplicaMonitor {
  readonly #nodes: ClusterNodes
  readonly #fail: (text: string) => void
  /** The node that leads a group in a term. */
  readonly #leaders = new Map<string, number>()
  readonly #seen = new WeakMap<Replica, Seen>()
  /** How far any replica of a group has been compacted. Others may keep its gaps after it has left. */
  readonly #cleanedTo = new Map<string, number>()

  constructor(nodes: ClusterNodes, fail: (text: string) => void) {
    this.#nodes = nodes
    this.#fail = fail
  }

  /** Checks what must hold at any time. */
  check(): void {
    for (const node of this.#nodes.all) for (const replica of replicasOf(node)) this.#checkOne(node, replica)
  }

  #checkOne(node: ClusterNode, replica: Replica): void {
    const { term, log, isLeader } = replica
    const { committedEnd, cleanedTo } = log
    const seen = this.#seen.get(replica)
    const isSame = seen?.term === term && seen.committedEnd === committedEnd && seen.cleanedTo === cleanedTo
    if (isSame && seen.isLeader === isLeader) return
    const name = `${log.folder} on node ${node.id}`
    if (seen && term < seen.term) this.#fail(`${name} went back from term ${seen.term} to ${term}`)
    if (seen && committedEnd < seen.committedEnd)
      this.#fail(`${name} was committed up to ${seen.committedEnd}, and now only to ${committedEnd}`)
    this.#seen.set(replica, { term, committedEnd, cleanedTo, isLeader })
    const group = keyOfReplica(replica)
    this.#cleanedTo.set(group, Math.max(cleanedTo, this.#cleanedTo.get(group) ?? 0))
    if (!isLeader) return
    const key = `${group} ${term}`
    const leader = this.#leaders.get(key) ?? node.id
    this.#leaders.set(key, leader)
    if (leader !== node.id)
      this.#fail(`nodes ${leader} and ${node.id} both led ${log.folder} in term ${term}`)
  }

  /** Returns the first reason why the cluster does not serve clients, or undefined if it does. */
  findLeaderless(): string | undefined {
    const down = this.#nodes.all.find(({ broker }) => !broker)
    if (down) return `node ${down.id} has not started`
    const served = new Set<string>()
    const all = new Map<string, string>()
    for (const node of this.#nodes.all) {
      for (const replica of replicasOf(node)) {
        all.set(keyOfReplica(replica), replica.log.folder)
        if (replica.isServing) served.add(keyOfReplica(replica))
      }
    }
    const missing = [...all].find(([key]) => !served.has(key))
    return missing && `${missing[1]} has no leader`
  }

  /**
   * Returns what a broker would tell its clients wrongly, or undefined if each knows all brokers and leaders.
   */
  findMisinformed(): string | undefined {
    const { all } = this.#nodes
    for (const { id, broker } of all) {
      if (!broker) return `node ${id} has not started`
      const { cluster } = broker.context
      const missed = all.find(other => other.id !== id && !cluster.quorum!.gossip.isUp(other.id))
      if (missed) return `node ${id} misses node ${missed.id}`
      for (const topic of cluster.metadata.topics) {
        for (const index of topic.partitions.keys()) {
          const { leaderId } = cluster.leadershipOf(topic, index)
          const led = this.#nodes.machines[leaderId - 1]?.broker?.context.cluster.partitions.find(
            topic.name,
            index,
          )
          if (!led?.replica.isServing) return `node ${id} says that ${leaderId} leads ${topic.name}-${index}`
        }
      }
    }
    return undefined
  }

  /** Returns the first difference between the replicas of the nodes, or undefined if there is none. */
  async findDifference(): Promise<string | undefined> {
    const down = this.#nodes.all.find(({ broker }) => !broker)
    if (down) return `node ${down.id} has not started`
    const groups = new Map<string, Replica[]>()
    for (const node of this.#nodes.all) {
      for (const replica of replicasOf(node)) {
        const key = keyOfReplica(replica)
        groups.set(key, [...(groups.get(key) ?? []), replica])
      }
    }
    for (const { name, partitions } of this.#nodes.all[0]!.broker!.context.cluster.metadata.topics) {
      const kept = [...groups.values()].filter(([replica]) => replica!.log.topic === name)
      if (kept.length < partitions.length) return `nobody has some partitions of ${name}`
    }
    for (const [group, replicas] of groups) {
      const cleanedTo = this.#cleanedTo.get(group) ?? 0
      const difference = this.#findMisplaced(replicas) ?? (await differenceOf(replicas, cleanedTo))
      if (difference) return `${replicas[0]!.log.folder}: ${difference}`
    }
    return undefined
  }

  /**
   * A partition has three replicas, which vote. All nodes have the logs of the cluster, and few of them vote.
   */
  #findMisplaced(replicas: readonly Replica[]): string | undefined {
    const { all } = this.#nodes
    const { log, voters } = replicas[0]!
    const isEverywhere = EVERYWHERE.includes(log.topic)
    if (replicas.length !== (isEverywhere ? all.length : 3))
      return `the nodes ${replicas.map(({ id }) => nodeOf(id))} have it`
    if (replicas.some(one => one.voters.version !== voters.version))
      return 'the replicas know different voters'
    const named = [...voters.members, ...voters.learners].sort().join()
    if (
      named !==
      replicas
        .map(({ id }) => id)
        .sort()
        .join()
    )
      return `it names the replicas ${named}`
    const { wantedVoters } = all[0]!.broker!.context.cluster.assignments
    const members = voters.members.map(nodeOf)
    const isRight = isEverywhere
      ? members.sort().join() === wantedVoters.toSorted().join()
      : members.length === 3
    return isRight ? undefined : `the nodes ${members} vote`
  }
}

async function differenceOf(replicas: readonly Replica[], cleanedTo: number): Promise<string | undefined> {
  const [{ log: first }, ...others] = replicas as [Replica, ...Replica[]]
  const leaderStart = (replicas.find(({ isLeader }) => isLeader)?.log ?? first).startOffset
  for (const { log } of replicas) {
    if (log.damage) return `is damaged: ${log.damage.message}`
    if (log.committedEnd !== log.endOffset) return `ends at ${log.endOffset}, committed ${log.committedEnd}`
    if (log.endOffset !== first.endOffset) return `ends at ${first.endOffset} and at ${log.endOffset}`
    // A leader of the store may have trimmed its log just before it failed. The next trim levels that.
    const mayBeAhead = log.topic.startsWith('__kv') && log.startOffset > leaderStart
    if (log.startOffset !== leaderStart && !mayBeAhead)
      return `begins at ${leaderStart} and at ${log.startOffset}`
  }
  if (first.settings.isIndexed) return undefined // each replica collects other segments
  const from = Math.max(cleanedTo, ...replicas.map(({ log }) => Math.max(log.cleanedTo, log.startOffset)))
  const bytes = await bytesFrom(first, from)
  for (const { log } of others)
    if (!bytes.equals(await bytesFrom(log, from))) return `the bytes from ${from} on differ`
  return undefined
}

function* replicasOf({ broker }: ClusterNode): Generator<Replica> {
  if (!broker) return
  const { cluster } = broker.context
  yield cluster.metadataLog.replica
  for (const { replica } of cluster.partitions) yield replica
}

function keyOfReplica({ identity: { topicId, partition, incarnation } }: Replica): string {
  return `${topicId.toString('hex')} ${partition} ${incarnation}`
}
