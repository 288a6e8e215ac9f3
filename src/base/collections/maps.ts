/** Operations on plain maps whose values are lists, sets or counts. */

/** A Map or a WeakMap. */
interface AnyMap<Key, Value> {
  get(key: Key): Value | undefined
  set(key: Key, value: Value): unknown
}

export function addToList<Key, Item>(lists: AnyMap<Key, Item[]>, key: Key, item: NoInfer<Item>): void {
  const list = lists.get(key)
  if (list) list.push(item)
  else lists.set(key, [item])
}

export function addToSet<Key, Item>(sets: Map<Key, Set<Item>>, key: Key, item: NoInfer<Item>): void {
  const set = sets.get(key)
  if (set) set.add(item)
  else sets.set(key, new Set<Item>().add(item))
}

/** Deletes an item from the set or map of a key, and the key together with its last item. */
export function deleteNested<Key, Item>(map: Map<Key, Set<Item> | Map<Item, unknown>>, key: Key, item: Item) {
  const items = map.get(key)
  if (items?.delete(item) && items.size === 0) map.delete(key)
}

/** Stores a set or map under a key, or deletes the key if it is empty. */
export function setOrPrune<Key, Items extends { size: number }>(
  map: Map<Key, Items>,
  key: Key,
  items: Items,
) {
  if (items.size > 0) map.set(key, items)
  else map.delete(key)
}

/** Changes a count, and returns the new one. Only a count above 0 has an entry. */
export function adjustCount<Key>(counts: Map<Key, number>, key: Key, change: number): number {
  const count = (counts.get(key) ?? 0) + change
  if (count > 0) counts.set(key, count)
  else counts.delete(key)
  return count
}

/**
 * Makes an entry the newest of a map, and deletes the oldest if the map then has more than `sizeMax`.
 * Thanks to this, a start need not load the package lru-cache.
 */
export function setNewest<Key, Value>(map: Map<Key, Value>, key: Key, value: Value, sizeMax: number): void {
  map.delete(key)
  map.set(key, value)
  if (map.size > sizeMax) map.delete(map.keys().next().value!)
}
