/**
 * Moves one member a step towards its target assignment (KIP-848). Pure.
 *
 *              must give items up                 has given them up
 *   stable ─────────────────────────► unrevoked ─────────────────────► stable, at the target's epoch
 *     │                                   │                              ▲
 *     └──── waits for items of others ────┴─────► unreleased ────────────┘ has got them all
 *
 * Invariants:
 * - A member stays at its epoch, and gets no new items, until it has reported that it gave up the old ones.
 *   Only a task that changes its role is given up and granted in one step.
 * - A member gets an item only when the item is free. So an item never has two owners.
 */
import { deleteNested } from '../../../base/collections/maps.ts'
import { type AssignedItems, assignItem, hasItem, type ItemSet, NO_ITEMS, someItem } from './assignment.ts'

/** The states of a member, in the order of their numbers in Kafka's records. */
export const MEMBER_STATES = ['stable', 'unrevoked', 'unreleased'] as const

/** The epoch of a member and the items that it owns. The name is Kafka's. */
export interface CurrentAssignment {
  readonly epoch: number
  /** The epoch that the member still has if it missed the last response. */
  readonly previousEpoch: number
  readonly state: (typeof MEMBER_STATES)[number]
  readonly assigned: AssignedItems
  /** The items that the member must give up. It owns them until it reports otherwise. */
  readonly revoking: AssignedItems
}

export const UNASSIGNED: CurrentAssignment = {
  epoch: 0,
  previousEpoch: -1,
  state: 'stable',
  assigned: NO_ITEMS,
  revoking: NO_ITEMS,
}

export interface ReconcileInput {
  readonly target: ItemSet
  readonly targetEpoch: number
  /** The items that the member says it owns. Null if it has not said so, and may own all that it was sent. */
  readonly owned: ItemSet | null
  /** Returns whether the member still subscribes to the items of a key. */
  wants(key: string): boolean
  /** Returns whether the member may get an item now. */
  isFree(key: string, number: number): boolean
  /** For an item that the target lacks: returns the one in the target that takes its place. */
  roleChangeOf(key: string, number: number): RoleChange | undefined
}

/** A task of a streams group in its next role. Its state stays open if both change in one response. */
export interface RoleChange {
  readonly key: string
  /** Whether a standby task becomes active. It stays until the active task is free. */
  readonly isPromotion: boolean
}

/** Returns the member's next assignment, which is `current` itself if the member cannot move. */
export function reconcile(current: CurrentAssignment, goal: ReconcileInput): CurrentAssignment {
  const { target, targetEpoch, owned } = goal
  const ownsAny = (items: ItemSet) => someItem(items, (key, number) => !owned || hasItem(owned, key, number))
  if (ownsAny(current.revoking)) return withoutUnwanted(current, goal)
  const { assigned, revoking, promotions } = divide(current, goal)
  const previousEpoch = current.epoch
  if (ownsAny(revoking))
    return { epoch: current.epoch, previousEpoch, state: 'unrevoked', assigned, revoking }
  let state: CurrentAssignment['state'] = 'stable'
  let hasMoved = revoking.size > 0 || current.epoch !== targetEpoch
  revoking.clear()
  for (const [key, numbers] of target) {
    for (const number of numbers.keys()) {
      if (hasItem(assigned, key, number)) continue
      if (goal.isFree(key, number)) {
        assignItem(assigned, key, number, targetEpoch)
        hasMoved = true
      } else state = 'unreleased'
    }
  }
  for (const { key, number, epoch, activeKey } of promotions) {
    if (!hasItem(assigned, activeKey, number)) continue
    // The member may miss this response, so the standby task is its own until it reports otherwise.
    deleteNested(assigned, key, number)
    assignItem(revoking, key, number, epoch)
    state = 'unrevoked'
  }
  if (!hasMoved && state === current.state) return current
  return { epoch: targetEpoch, previousEpoch, state, assigned, revoking }
}

/** A member that is slow to give some items up must not go on with a topic that it has left (KAFKA-19431). */
function withoutUnwanted(current: CurrentAssignment, { wants }: ReconcileInput): CurrentAssignment {
  const unwanted = [...current.assigned].filter(([key]) => !wants(key))
  if (unwanted.length === 0) return current
  const [assigned, revoking] = [new Map(current.assigned), new Map(current.revoking)]
  for (const [key, epochs] of unwanted) {
    assigned.delete(key)
    revoking.set(key, new Map([...(revoking.get(key) ?? []), ...epochs]))
  }
  return { ...current, assigned, revoking }
}

/** Divides the items of a member into those that it keeps for now, and those that it must give up. */
function divide(current: CurrentAssignment, { target, roleChangeOf }: ReconcileInput) {
  const assigned = new Map<string, Map<number, number>>()
  const revoking = new Map<string, Map<number, number>>()
  const promotions = []
  for (const [key, epochs] of current.assigned) {
    for (const [number, epoch] of epochs) {
      const isKept = hasItem(target, key, number)
      const change = isKept ? undefined : roleChangeOf(key, number)
      assignItem(isKept || change?.isPromotion ? assigned : revoking, key, number, epoch)
      if (change?.isPromotion) promotions.push({ key, number, epoch, activeKey: change.key })
      else if (change) assignItem(assigned, change.key, number, epoch)
    }
  }
  return { assigned, revoking, promotions }
}
