/**
 * An operator who changes the members of a simulated cluster while its nodes fail: adds brokers, removes them
 * with `loggerhead cluster remove`, and exchanges voters.
 *
 * The operator trusts the command. As soon as it has succeeded, the machine may be gone with its disk. Or
 * the broker starts once more before that, and must stay out.
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { removeBrokers } from '../../src/cli/commands/cluster/remove.ts'
import { movingIn } from '../../src/cluster/balance/balancer.ts'
import { isRemoved, type MetadataImage } from '../../src/cluster/metadata/metadata-image.ts'
import { directoryOf } from '../../src/cluster/replica/replica-id.ts'
import { METADATA_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import { AddRaftVoter } from '../../src/protocol/messages/add-raft-voter.ts'
import { RemoveRaftVoter } from '../../src/protocol/messages/remove-raft-voter.ts'
import { runOnTerminal } from '../support/clients/command-line.ts'
import type { Simulation } from '../support/harness/simulation/simulation.ts'
import type { ClusterClients } from './cluster-clients.ts'
import type { ClusterNode, ClusterNodes } from './cluster-nodes.ts'
import { DEPARTURES, describeFault, type Fault, type MemberChange } from './fault-plan.ts'

const RETRY_MS = 500
/** If the metadata does not change for this time, the balancer has nothing left to do. */
const REST_MS = 2_500

export class MemberChanges {
  readonly #simulation: Simulation
  readonly #nodes: ClusterNodes
  readonly #clients: ClusterClients
  readonly #random: Random
  readonly #fail: (text: string) => void
  /** The changes that are in progress, and what has last held each of them up. */
  readonly #unfinished = new Map<Fault, string>()
  /** The nodes that have yet to be set up. */
  readonly #awaited = new Set<ClusterNode>()
  /** The nodes that are being removed. */
  readonly #leaving = new Set<ClusterNode>()
  /** Whether the operator has tried to choose the voters. */
  #hasChosen = false
  #lastChange = { offset: -1, at: 0 }

  /** Keeps those nodes away that join later. */
  constructor(
    simulation: Simulation,
    nodes: ClusterNodes,
    clients: ClusterClients,
    faults: readonly Fault[],
    fail: (text: string) => void,
  ) {
    this.#fail = fail
    this.#simulation = simulation
    this.#nodes = nodes
    this.#clients = clients
    this.#random = simulation.random.fork('operator')
    const has = (id: number, kinds: readonly Fault['kind'][]) =>
      faults.some(({ kind, node }) => node === id && kinds.includes(kind))
    for (const node of nodes.machines.filter(({ id }) => has(id, ['join']))) {
      node.isPresent = false
      this.#awaited.add(node)
    }
    nodes.seeds = nodes.machines.map(({ id }) => id).filter(id => !has(id, [...DEPARTURES, 'new address']))
  }

  begin(kind: MemberChange, fault: Fault): void {
    this.#simulation.note(`FAULT ${describeFault(fault)}`)
    this.#unfinished.set(fault, 'it has just begun')
    const node = this.#nodes.machines[fault.node - 1]!
    void this.#changes[kind](node, fault).then(() => this.#unfinished.delete(fault))
  }

  readonly #changes: Record<MemberChange, (node: ClusterNode, fault: Fault) => Promise<void>> = {
    join: async node => this.#setUp(node),
    removal: (node, fault) => this.#remove(node, fault),
    'removal and return': async (node, fault) => {
      const keepsFolder = this.#random.below(2) === 0
      await this.#remove(node, fault)
      if (!keepsFolder) node.host.loseDisk()
      await pause(this.#nodes.clock, fault.forMs)
      this.#setUp(node)
      while (await this.#runRemove([node], true)) await pause(this.#nodes.clock, RETRY_MS)
    },
    death: async (node, fault) => {
      await this.#whenSetUp(node)
      this.#takeAway(node)
      await pause(this.#nodes.clock, 2 * fault.forMs)
      await this.#remove(node, fault)
    },
    'exchange of voters': (node, fault) => this.#exchange(node, this.#nodes.machines[fault.other - 1]!),
  }

  /** Returns a change that the operator still waits for, or undefined if there is none. */
  findUnfinished(): string | undefined {
    const [first] = this.#unfinished
    return first && `the ${first[0].kind} of node ${first[0].node} has not ended: ${first[1]}`
  }

  /** Returns why the cluster is not at rest with the nodes that are present, or undefined if it is. */
  findUnsettled(): string | undefined {
    const { all, clock } = this.#nodes
    const cluster = all[0]!.broker?.context.cluster
    if (!cluster) return `node ${all[0]!.id} has not started`
    const { metadata, assignments } = cluster
    const { offset } = metadata.place!
    if (offset !== this.#lastChange.offset) this.#lastChange = { offset, at: clock.mono() }
    const registered = [...metadata.brokers.keys()].sort((a, b) => a - b).join()
    if (registered !== all.map(({ id }) => id).join()) return `the nodes ${registered} are registered`
    for (const [{ name, partitions }, index] of movingIn(metadata))
      return `${name}-${index} is moving: ${JSON.stringify(partitions[index])}`
    const { length } = assignments.wantedVoters
    const isRight = this.#hasChosen || length === 5 || (length === 3 && all.length < 7)
    if (!isRight) return `the nodes ${assignments.wantedVoters} vote on the metadata`
    return clock.mono() - this.#lastChange.at < REST_MS ? 'the metadata still changes' : undefined
  }

  #setUp(node: ClusterNode): void {
    this.#simulation.note(`node ${node.id} is set up`)
    this.#awaited.delete(node)
    node.isPresent = true
    this.#nodes.start(node)
  }

  async #whenSetUp(node: ClusterNode): Promise<void> {
    while (this.#awaited.has(node)) await pause(this.#nodes.clock, RETRY_MS)
  }

  #takeAway(node: ClusterNode): void {
    this.#simulation.note(`node ${node.id} is taken away`)
    node.isPresent = false
    this.#nodes.stop([node], this.#random.below(2) === 0, 0)
  }

  /** Repeats the command until it succeeds. It refuses while another broker is down, unless that goes too. */
  async #remove(node: ClusterNode, fault: Fault): Promise<void> {
    await this.#whenSetUp(node)
    this.#leaving.add(node)
    node.mayBeOutdated = true
    for (;;) {
      const dead = [...this.#leaving].filter(one => one !== node && !one.isPresent)
      const problem = await this.#runRemove([node, ...dead])
      if (problem === undefined) {
        this.#checkRemoved(node)
        if (this.#random.below(2) === 0) await this.#linger(node, fault)
        break
      }
      // An earlier attempt may have succeeded. A broker that is starting may be about to register.
      const metadata = this.#newest()
      const isUnknown = problem.includes(`there is no broker ${node.id}:`) && !metadata?.findBroker(node.id)
      if (isUnknown && (!node.isPresent || (metadata && isRemoved(metadata, node.id)))) break
      this.#unfinished.set(fault, problem)
      await pause(this.#nodes.clock, RETRY_MS)
    }
    this.#leaving.delete(node)
    this.#takeAway(node)
  }

  /** Leaves a removed broker running for a while, and perhaps restarts it. */
  async #linger(node: ClusterNode, { forMs }: Fault): Promise<void> {
    const before = this.#newest()
    const removedAt = before && !before.findBroker(node.id) ? before.place!.offset : Infinity
    if (this.#random.below(2) === 0) this.#nodes.stop([node], true, 0)
    await pause(this.#nodes.clock, forMs)
    // The brokers that know of the removal may all be down by now.
    const after = this.#newest()
    if (after?.findBroker(node.id) && after.place!.offset >= removedAt)
      this.#fail(`node ${node.id} was removed, but has registered again`)
  }

  /** Returns the newest metadata that a running broker has. */
  #newest(): MetadataImage | undefined {
    const all = this.#nodes.all.flatMap(({ broker }) => broker?.context.cluster.metadata ?? [])
    return all.sort((a, b) => b.place!.offset - a.place!.offset)[0]
  }

  /** The cluster must not count on a removed node. */
  #checkRemoved({ id }: ClusterNode): void {
    const metadata = this.#newest()
    const logs = [...(metadata?.topics ?? []), { name: METADATA_TOPIC, partitions: [metadata?.quorum] }]
    const log = logs.find(({ partitions }) =>
      partitions.some(image => image?.voters.some(one => one.nodeId === id)),
    )
    if (log) this.#fail(`node ${id} was removed, but still votes on ${log.name}`)
  }

  /** Resolves with what has gone wrong, or with undefined. */
  async #runRemove(nodes: readonly ClusterNode[], cancel = false): Promise<string | undefined> {
    const list = nodes.map(({ id }) => id).join()
    const client = await this.#clients.connect('operator')
    const problem = await runOnTerminal(terminal =>
      removeBrokers({ client, terminal, options: { yes: true, cancel } }, list),
    ).then(({ code, lines, notes }) => (code === 0 ? undefined : [...lines, ...notes].join(' ')), String)
    this.#clients.end(client)
    this.#simulation.note(`cluster remove ${cancel ? '--cancel ' : ''}${list}: ${problem ?? 'OK'}`)
    return problem
  }

  /** Gives one node a vote, and takes that of another. Many requests are refused, and none is repeated. */
  async #exchange(added: ClusterNode, removed: ClusterNode): Promise<void> {
    this.#hasChosen = true
    const client = await this.#clients.connect('operator')
    const named = ({ id, broker }: ClusterNode) => ({
      clusterId: null,
      voterId: id,
      voterDirectoryId: directoryOf(broker!.context.cluster.metadataLog.replica.id),
    })
    try {
      const connection = await client.toBroker(client.view.controllerId)
      const first = await connection.request(AddRaftVoter, {
        ...named(added),
        timeoutMs: 3_000,
        listeners: [],
      })
      this.#simulation.note(`AddRaftVoter ${added.id}: ${first.errorMessage ?? first.errorCode}`)
      const second = await connection.request(RemoveRaftVoter, named(removed))
      this.#simulation.note(`RemoveRaftVoter ${removed.id}: ${second.errorMessage ?? second.errorCode}`)
    } catch (error) {
      this.#simulation.note(`the exchange of voters has failed: ${error}`)
    }
    this.#clients.end(client)
  }
}
