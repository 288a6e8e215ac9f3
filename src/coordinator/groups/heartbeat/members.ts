/**
 * The members of a group in which the coordinator assigns, by member id, by instance id and by the items that
 * they own. The checks of a request's ids and epoch are here, too.
 */

import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { estimateHeapBytes, MEMBER_BYTES } from '../group-memory.ts'
import type { RebalanceParticipant } from '../rebalances/event.ts'
import { countItems, type ItemSet, isSubset, type TargetAssignment, unionOfItems } from './assignment.ts'
import type { CurrentAssignment } from './reconcile.ts'

/** The member epochs with which a request joins or leaves a group. */
export const JOIN_EPOCH = 0
export const LEAVE_EPOCH = -1
/** A static member leaves with this epoch if it will return. It keeps its items until its session ends. */
export const STATIC_LEAVE_EPOCH = -2

/** The fields that a member of any type sends about itself. */
export interface MemberMetadata {
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly rebalanceTimeoutMs: number
}

export interface HeartbeatMember<M extends MemberMetadata = MemberMetadata> {
  readonly id: string
  /** Only `HeartbeatMembers.update` changes `metadata` and `current`. */
  metadata: M
  current: CurrentAssignment
  target: TargetAssignment
  /** End of the session, on the monotonic clock. */
  sessionDeadline: number
  /** Time at which the member is removed, unless it has done its part of a rebalance. */
  rebalanceDeadline: number
}

/** The ids in a request. */
export interface MemberIdentity {
  readonly memberId: string
  readonly instanceId: string | null
}

/** Estimates the memory of a member without its items. */
export function heartbeatMemberBytes(id: string, metadata: MemberMetadata): number {
  return MEMBER_BYTES + estimateHeapBytes(id) + estimateHeapBytes(metadata)
}

export function participantOf({ id: memberId, metadata, current }: HeartbeatMember): RebalanceParticipant {
  const { instanceId, clientId, clientHost } = metadata
  return { memberId, instanceId, clientId, clientHost, assignment: current.assigned }
}

export class HeartbeatMembers<M extends MemberMetadata> {
  readonly #byId = new Map<string, HeartbeatMember<M>>()
  readonly #byInstanceId = new LongKeyMap<HeartbeatMember<M>>()
  /** An item can have several owners: each standby task is one item, however many copies it has. */
  readonly #owners = new Map<string, Map<number, readonly HeartbeatMember<M>[]>>()
  #bytes = 0
  #ownedItems = 0

  /** The sum of `heartbeatMemberBytes` for all members. */
  get bytes(): number {
    return this.#bytes
  }

  get ownedItems(): number {
    return this.#ownedItems
  }

  get size(): number {
    return this.#byId.size
  }

  all(): IteratorObject<HeartbeatMember<M>> {
    return this.#byId.values()
  }

  find(memberId: string): HeartbeatMember<M> | undefined {
    return this.#byId.get(memberId)
  }

  findStatic(instanceId: string | null): HeartbeatMember<M> | undefined {
    return instanceId === null ? undefined : this.#byInstanceId.get(instanceId)
  }

  /** Returns the members to which an item is assigned, or which have yet to give it up. */
  ownersOf(key: string, number: number): readonly HeartbeatMember<M>[] {
    return this.#owners.get(key)?.get(number) ?? []
  }

  /** Returns the member that has sent a request. Throws if it is unknown, or has been replaced. */
  require({ memberId, instanceId }: MemberIdentity): HeartbeatMember<M> {
    const member = instanceId === null ? this.find(memberId) : this.findStatic(instanceId)
    if (member?.id === memberId) return member
    if (member)
      throw new KafkaError(
        'FENCED_INSTANCE_ID',
        `Member ${member.id} has taken the instance id ${instanceId}.`,
      )
    const name = instanceId === null ? `member ${memberId}` : `instance id ${instanceId}`
    throw new KafkaError('UNKNOWN_MEMBER_ID', `The group has no ${name}.`)
  }

  add(member: HeartbeatMember<M>): void {
    this.#byId.set(member.id, member)
    this.#bytes += heartbeatMemberBytes(member.id, member.metadata)
    if (member.metadata.instanceId !== null) this.#byInstanceId.set(member.metadata.instanceId, member)
    this.#own(member)
  }

  remove(member: HeartbeatMember<M>): void {
    this.#byId.delete(member.id)
    this.#bytes -= heartbeatMemberBytes(member.id, member.metadata)
    this.#forgetInstance(member)
    this.#disown(member)
  }

  update(
    member: HeartbeatMember<M>,
    { metadata, current }: Partial<Pick<HeartbeatMember<M>, 'metadata' | 'current'>>,
  ): void {
    if (metadata) {
      this.#forgetInstance(member)
      this.#bytes += estimateHeapBytes(metadata) - estimateHeapBytes(member.metadata)
      member.metadata = metadata
      if (metadata.instanceId !== null) this.#byInstanceId.set(metadata.instanceId, member)
    }
    if (current) {
      this.#disown(member)
      member.current = current
      this.#own(member)
    }
  }

  #forgetInstance(member: HeartbeatMember<M>): void {
    const { instanceId } = member.metadata
    if (this.findStatic(instanceId) === member) this.#byInstanceId.delete(instanceId!)
  }

  #own(member: HeartbeatMember<M>): void {
    const alone = [member]
    this.#ownedItems += countItems(member.current.assigned) + countItems(member.current.revoking)
    for (const [key, epochs] of [...member.current.assigned, ...member.current.revoking]) {
      const owners = this.#owners.getOrInsertComputed(key, () => new Map())
      for (const number of epochs.keys()) owners.set(number, owners.get(number)?.concat(member) ?? alone)
    }
  }

  #disown(member: HeartbeatMember<M>): void {
    this.#ownedItems -= countItems(member.current.assigned) + countItems(member.current.revoking)
    for (const [key, epochs] of [...member.current.assigned, ...member.current.revoking]) {
      const owners = this.#owners.get(key)
      for (const number of epochs.keys()) {
        const others = owners?.get(number)?.filter(owner => owner !== member) ?? []
        if (others.length > 0) owners?.set(number, others)
        else owners?.delete(number)
      }
      if (owners?.size === 0) this.#owners.delete(key)
    }
  }
}

/**
 * Throws unless a request has the member's epoch. A member that has missed a response may send its previous
 * epoch, if it owns nothing that is not its own any more.
 */
export function requireEpoch({ current }: HeartbeatMember, epoch: number, owned: ItemSet | null): void {
  if (epoch === current.epoch) return
  const hasMissedResponse = epoch < current.epoch && epoch === current.previousEpoch
  if (hasMissedResponse && owned && isSubset(owned, unionOfItems(current.assigned, current.revoking))) return
  const text = `The member has epoch ${current.epoch}, not ${epoch}. It must give up its assignment and rejoin.`
  throw new KafkaError('FENCED_MEMBER_EPOCH', text)
}
