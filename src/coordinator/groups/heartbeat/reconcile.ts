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
 * - A member gets an item only when the item is free. So an item never has two owners.
 */
import { type Assignment, assignItem, hasItem, type Items, NO_ITEMS, someItem } from './assignment.ts'

/** The states of a member, in the order of their numbers in Kafka's records. */
export const MEMBER_STATES = ['stable', 'unrevoked', 'unreleased'] as const

/** The epoch of a member and the items that it owns. The name is Kafka's. */
export interface CurrentAssignment {
  readonly epoch: number
  /** The epoch that the member still has if it missed the last response. */
  readonly previousEpoch: number
  readonly state: (typeof MEMBER_STATES)[number]
  readonly assigned: Assignment
  /** The items that the member must give up. It owns them until it reports otherwise. */
  readonly revoking: Assignment
}

export const UNASSIGNED: CurrentAssignment = {
  epoch: 0,
  previousEpoch: -1,
  state: 'stable',
  assigned: NO_ITEMS,
  revoking: NO_ITEMS,
}

export interface Goal {
  readonly target: Items
  readonly targetEpoch: number
  /** The items that the member says it owns. Null if it has not said so, and may own all that it was sent. */
  readonly owned: Items | null
  /** Returns whether the member may get an item now. */
  isFree(key: string, number: number): boolean
}

/** Returns the member's next assignment, which is `current` itself if the member cannot move. */
export function reconcile(current: CurrentAssignment, goal: Goal): CurrentAssignment {
  const { target, targetEpoch, owned } = goal
  const ownsAny = (items: Items) => someItem(items, (key, number) => !owned || hasItem(owned, key, number))
  if (ownsAny(current.revoking)) return current
  const assigned = new Map<string, Map<number, number>>()
  const revoking = new Map<string, Map<number, number>>()
  for (const [key, epochs] of current.assigned) {
    for (const [number, epoch] of epochs)
      assignItem(hasItem(target, key, number) ? assigned : revoking, key, number, epoch)
  }
  const previousEpoch = current.epoch
  if (ownsAny(revoking))
    return { epoch: current.epoch, previousEpoch, state: 'unrevoked', assigned, revoking }
  let state: CurrentAssignment['state'] = 'stable'
  let hasMoved = revoking.size > 0 || current.epoch !== targetEpoch
  for (const [key, numbers] of target) {
    for (const number of numbers.keys()) {
      if (hasItem(assigned, key, number)) continue
      if (goal.isFree(key, number)) {
        assignItem(assigned, key, number, targetEpoch)
        hasMoved = true
      } else state = 'unreleased'
    }
  }
  if (!hasMoved && state === current.state) return current
  return { epoch: targetEpoch, previousEpoch, state, assigned, revoking: NO_ITEMS }
}
