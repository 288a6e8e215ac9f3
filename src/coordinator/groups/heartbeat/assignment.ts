/**
 * Sets of the items that a group assigns. An item has a key and a number. In a consumer group, these are a
 * topic id and a partition. In a streams group, they are a role with a subtopology, and a partition.
 *
 * Invariant: a set has no key without numbers, so it is empty exactly if its size is 0.
 */
import { addToSet } from '../../../base/collections/maps.ts'

/** Any set of items. */
export type ItemSet = ReadonlyMap<
  string,
  { readonly size: number; has(n: number): boolean; keys(): Iterable<number> }
>

/** The items that a member shall have. */
export type TargetAssignment = ReadonlyMap<string, ReadonlySet<number>>

/** The items that a member has, each with the epoch at which it got the item (KIP-1251). */
export type AssignedItems = ReadonlyMap<string, ReadonlyMap<number, number>>

export const NO_ITEMS: ReadonlyMap<string, never> = new Map<string, never>()

export function assignItem(
  assignment: Map<string, Map<number, number>>,
  key: string,
  number: number,
  epoch: number,
): void {
  const epochs = assignment.get(key)
  if (epochs) epochs.set(number, epoch)
  else assignment.set(key, new Map([[number, epoch]]))
}

/** Returns all items of two sets. */
export function unionOfItems(one: ItemSet, other: ItemSet): ItemSet {
  return other.size === 0 ? one : targetFrom([...itemListsOf(one), ...itemListsOf(other)])
}

export function countItems(items: ItemSet): number {
  let count = 0
  for (const { size } of items.values()) count += size
  return count
}

export function someItem(items: ItemSet, test: (key: string, number: number) => boolean): boolean {
  for (const [key, numbers] of items) for (const number of numbers.keys()) if (test(key, number)) return true
  return false
}

export function hasItem(items: ItemSet, key: string, number: number): boolean {
  return items.get(key)?.has(number) === true
}

export function isSubset(items: ItemSet, of: ItemSet): boolean {
  return !someItem(items, (key, number) => !hasItem(of, key, number))
}

export function areSameItems(one: ItemSet, other: ItemSet): boolean {
  return one === other || (one.size === other.size && isSubset(one, other) && isSubset(other, one))
}

/** Returns an assignment with the same items, all from one epoch. */
export function assignedAt(items: ItemSet, epoch: number): AssignedItems {
  return new Map(Array.from(items, ([key, numbers]) => [key, new Map(sorted(numbers).map(n => [n, epoch]))]))
}

/** The items of one key, as messages and records have them. */
export interface ItemList {
  readonly key: string
  readonly partitions: readonly number[]
  readonly assignmentEpochs?: readonly number[] | null
}

export function targetFrom(lists: readonly ItemList[]): TargetAssignment {
  const target = new Map<string, Set<number>>()
  for (const { key, partitions } of lists) for (const number of partitions) addToSet(target, key, number)
  return target
}

/** Records of Kafka before 4.3 have no assignment epochs. Their items get `epoch`. */
export function assignmentFrom(lists: readonly ItemList[], epoch: number): AssignedItems {
  const assignment = new Map<string, Map<number, number>>()
  for (const { key, partitions, assignmentEpochs } of lists) {
    for (const [i, number] of partitions.entries())
      assignItem(assignment, key, number, assignmentEpochs?.[i] ?? Math.max(epoch, 0))
  }
  return assignment
}

export function itemListsOf(items: ItemSet): { key: string; partitions: number[] }[] {
  return Array.from(items, ([key, numbers]) => ({ key, partitions: sorted(numbers) }))
}

export function listsWithEpochsOf(assignment: AssignedItems): Required<ItemList>[] {
  return Array.from(assignment, ([key, epochs]) => ({
    key,
    partitions: [...epochs.keys()],
    assignmentEpochs: [...epochs.values()],
  }))
}

function sorted(numbers: { keys(): Iterable<number> }): number[] {
  return [...numbers.keys()].sort((a, b) => a - b)
}
