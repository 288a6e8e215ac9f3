/**
 * Changes the nodes of a cluster as the operators of etcd do: they announce a member before they start it,
 * and say for each one whether it votes.
 *
 * An announced node is a registration without roles. It votes only when it runs and has caught up, so unlike
 * in etcd, announcing a member never costs a cluster its majority.
 */
import type { Address } from '../../base/network.ts'
import { formatAddress } from '../../base/network.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { BrokerMetadataValue } from '../../protocol/internal/cluster-metadata.ts'
import { peerMethod } from '../../protocol/peer-method.ts'
import type { Peers } from '../links/peers.ts'
import type { MetadataImage } from '../metadata/metadata-image.ts'
import type { MetadataChange } from '../metadata/metadata-records.ts'
import type { MetadataVoters } from './metadata-voters.ts'
import type { VoterChanges } from './voter-changes.ts'

export type MemberChange =
  | { readonly type: 'add' | 'add learner' | 'update'; readonly nodeId: number; readonly address: Address }
  | { readonly type: 'promote' | 'remove'; readonly nodeId: number }

/** How a change has ended. All but `done` mean that nothing has changed. */
export type MemberOutcome =
  | 'done'
  | 'not found'
  | 'id exists'
  | 'address exists'
  | 'not a learner'
  | 'not in sync'
  | 'no majority'
  | 'too many unstarted'

export interface MemberChangesOptions {
  nodeId: number
  metadata: MetadataImage
  peers: Peers
  voters: () => MetadataVoters
  voterChanges: VoterChanges
  /** Removes a node, even if it runs. */
  unregister: (nodeId: number) => Promise<void>
  /** Appends changes to the metadata log. Rejects if this broker is not the controller. */
  change: <T>(decide: () => { changes: readonly MetadataChange[]; result: T }) => Promise<T>
}

const changeMemberMethod = peerMethod<MemberChange, MemberOutcome>('members.change')

const TIMEOUT_MS = 10_000
/** Every node dials the members that have not started yet, again and again. */
const UNSTARTED_MAX = 10

export class MemberChanges {
  readonly #options: MemberChangesOptions

  constructor(options: MemberChangesOptions) {
    this.#options = options
    options.peers.handle(changeMemberMethod, change => this.#serve(change))
  }

  /**
   * Lets the controller make a change. Resolves when this node knows it. Rejects as `Peers.callController`
   * does.
   */
  request(change: MemberChange): Promise<MemberOutcome> {
    return this.#options.peers.callController(changeMemberMethod, change, { timeoutMs: TIMEOUT_MS })
  }

  async #serve(request: MemberChange): Promise<MemberOutcome> {
    const outcome = await this.#options.change(() => {
      const decided = this.#decide(request)
      return typeof decided === 'string'
        ? { changes: [], result: decided }
        : { changes: decided, result: 'done' as const }
    })
    if (outcome === 'done' && request.type === 'remove') await this.#options.unregister(request.nodeId)
    return outcome
  }

  #decide(request: MemberChange): MemberOutcome | MetadataChange[] {
    const { metadata, voters, voterChanges } = this.#options
    const { nodeId } = request
    const node = metadata.findBroker(nodeId)
    if (request.type === 'add' || request.type === 'add learner') {
      if (this.#isTaken(request.address)) return 'address exists'
      if (node) return 'id exists'
      const unstarted = [...metadata.registrations].filter(([, { roles }]) => roles === 0)
      if (unstarted.length >= UNSTARTED_MAX) return 'too many unstarted'
      const wanted = request.type === 'add' ? [...voters().wanted, nodeId] : voters().wanted
      return [this.#announce(nodeId, request.address), voterChanges.choose(wanted)]
    }
    if (!node) return 'not found'
    if (request.type === 'update') {
      if (this.#isTaken(request.address, nodeId)) return 'address exists'
      return [{ type: 'broker', nodeId, value: { ...node, peerAddress: request.address } }]
    }
    if (request.type === 'remove') return this.#canGoOnWithout(nodeId) ? [] : 'no majority'
    if (voters().wanted.includes(nodeId)) return 'not a learner'
    return voters().hasCaughtUp(nodeId) ? [voterChanges.choose([...voters().wanted, nodeId])] : 'not in sync'
  }

  #announce(nodeId: number, peerAddress: Address): MetadataChange {
    // With the features of the controller, the node does not keep the cluster from a higher level.
    const { features } = this.#options.metadata.findBroker(this.#options.nodeId)!
    const fields = { directories: [], listeners: [], rack: null, features, peerAddress, roles: 0 }
    return {
      type: 'broker',
      nodeId,
      value: decode(BrokerMetadataValue, 0, encode(BrokerMetadataValue, 0, fields)),
    }
  }

  #isTaken(address: Address, except?: number): boolean {
    return [...this.#options.metadata.registrations].some(
      ([id, { peerAddress }]) =>
        id !== except && peerAddress && formatAddress(peerAddress) === formatAddress(address),
    )
  }

  #canGoOnWithout(nodeId: number): boolean {
    try {
      this.#options.voterChanges.withdraw(nodeId)
      return true
    } catch (error) {
      if (error instanceof KafkaError) return false
      throw error
    }
  }
}
