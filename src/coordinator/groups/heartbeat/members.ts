/**
 * The members of a group in which the coordinator assigns, by member id, by instance id and by the items that
 * they own. The checks of a request's ids and epoch are here, too.
 */

import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { footprintOf, MEMBER_BYTES } from '../group-memory.ts'
import type { Participant } from '../rebalances/event.ts'
import { countItems, type Items, isSubset, type Target, unionOf } from './assignment.ts'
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

export interface Member<M extends MemberMetadata = MemberMetadata> {
  readonly id: string
  /** Only `Members.update` changes `metadata` and `current`. */
  metadata: M
  current: CurrentAssignment
  target: Target
  /** End of the session, on the monotonic clock. */
  sessionDeadline: number
  /** Time at which the member is removed, unless it has done its part of a rebalance. */
  rebalanceDeadline: number
}

/** The ids in a request. */
export interface Sender {
  readonly memberId: string
  readonly instanceId: string | null
}

/** Estimates the memory of a member without its items. */
export function bytesOf(id: string, metadata: MemberMetadata): number {
  return MEMBER_BYTES + footprintOf(id) + footprintOf(metadata)
}

export function participantOf({ id: memberId, metadata, current }: Member): Participant {
  const { instanceId, clientId, clientHost } = metadata
  return { memberId, instanceId, clientId, clientHost, assignment: current.assigned }
}

export class Members<M extends MemberMetadata> {
  readonly #byId = new Map<string, Member<M>>()
  readonly #byInstanceId = new LongKeyMap<Member<M>>()
  /** An item can have several owners: each standby task is one item, however many copies it has. */
  readonly #owners = new Map<string, Map<number, readonly Member<M>[]>>()
  #bytes = 0
  #ownedItems = 0

  /** The sum of `bytesOf` for all members. */
  get bytes(): number {
    return this.#bytes
  }

  get ownedItems(): number {
    return this.#ownedItems
  }

  get size(): number {
    return this.#byId.size
  }

  all(): IteratorObject<Member<M>> {
    return this.#byId.values()
  }

  find(memberId: string): Member<M> | undefined {
    return this.#byId.get(memberId)
  }

  findStatic(instanceId: string | null): Member<M> | undefined {
    return instanceId === null ? undefined : this.#byInstanceId.get(instanceId)
  }

  /** Returns the members to which an item is assigned, or which have yet to give it up. */
  ownersOf(key: string, number: number): readonly Member<M>[] {
    return this.#owners.get(key)?.get(number) ?? []
  }

  /** Returns the member that has sent a request. Throws if it is unknown, or has been replaced. */
  require({ memberId, instanceId }: Sender): Member<M> {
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

  add(member: Member<M>): void {
    this.#byId.set(member.id, member)
    this.#bytes += bytesOf(member.id, member.metadata)
    if (member.metadata.instanceId !== null) this.#byInstanceId.set(member.metadata.instanceId, member)
    this.#own(member)
  }

  remove(member: Member<M>): void {
    this.#byId.delete(member.id)
    this.#bytes -= bytesOf(member.id, member.metadata)
    this.#forgetInstance(member)
    this.#disown(member)
  }

  update(member: Member<M>, { metadata, current }: Partial<Pick<Member<M>, 'metadata' | 'current'>>): void {
    if (metadata) {
      this.#forgetInstance(member)
      this.#bytes += footprintOf(metadata) - footprintOf(member.metadata)
      member.metadata = metadata
      if (metadata.instanceId !== null) this.#byInstanceId.set(metadata.instanceId, member)
    }
    if (current) {
      this.#disown(member)
      member.current = current
      this.#own(member)
    }
  }

  #forgetInstance(member: Member<M>): void {
    const { instanceId } = member.metadata
    if (this.findStatic(instanceId) === member) this.#byInstanceId.delete(instanceId!)
  }

  #own(member: Member<M>): void {
    const alone = [member]
    this.#ownedItems += countItems(member.current.assigned) + countItems(member.current.revoking)
    for (const [key, epochs] of [...member.current.assigned, ...member.current.revoking]) {
      const owners = this.#owners.get(key) ?? new Map<number, readonly Member<M>[]>()
      this.#owners.set(key, owners)
      for (const number of epochs.keys()) owners.set(number, owners.get(number)?.concat(member) ?? alone)
    }
  }

  #disown(member: Member<M>): void {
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
export function requireEpoch({ current }: Member, epoch: number, owned: Items | null): void {
  if (epoch === current.epoch) return
  const hasMissedResponse = epoch < current.epoch && epoch === current.previousEpoch
  if (hasMissedResponse && owned && isSubset(owned, unionOf(current.assigned, current.revoking))) return
  const text = `The member has epoch ${current.epoch}, not ${epoch}. It must give up all it owns, and join again.`
  throw new KafkaError('FENCED_MEMBER_EPOCH', text)
}
