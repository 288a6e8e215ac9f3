/**
 * Collects long lists from all brokers, and keeps them for a moment. So many tabs cost as much as one, and
 * nothing runs while nobody asks.
 */
import type { Clock } from '../../../base/clock.ts'
import type { Unavailable, ViewOutput } from '../../../broker/introspection/introspection.ts'
import type { onTopic } from '../../api/rights.ts'
import type { ServiceHost } from '../../service.ts'
import type { ConsoleCall } from '../route.ts'

export interface GatheredRows<Row> {
  /** Each row has the id of the broker that has sent it. */
  readonly rows: (Row & { nodeId: number })[]
  readonly silent: Unavailable[]
}

type SlicedView = 'groupList' | 'groupOffsets' | 'partitionRanges' | 'topicList' | 'topicLoads'

/** Returns all rows of a view with slices. A broker that falls silent may have sent some of them. */
export async function gather<Name extends SlicedView>(
  host: ServiceHost,
  view: Name,
  { nodeIds = brokersOf(host), ...input }: { nodeIds?: Iterable<number>; topics?: string[] | undefined } = {},
): Promise<GatheredRows<ViewOutput<Name>['rows'][number]>> {
  const gathered: GatheredRows<ViewOutput<SlicedView>['rows'][number]> = { rows: [], silent: [] }
  const ask = (nodeId: number, skip: number) =>
    host.unchecked.introspection.ask<SlicedView>(nodeId, view, { ...input, skip })
  const askOne = async (nodeId: number) => {
    for (let skip: number | undefined = 0; skip !== undefined;) {
      const answer = await ask(nodeId, skip)
      if (answer.silence) return void gathered.silent.push(answer)
      for (const row of answer.value.rows) gathered.rows.push(Object.assign(row, { nodeId }))
      skip = answer.value.next
    }
  }
  await Promise.all(Array.from(nodeIds, askOne))
  gathered.silent.sort((a, b) => a.nodeId - b.nodeId)
  return gathered
}

/** Returns the ids of the nodes that can have partitions. */
function brokersOf({ membership }: ServiceHost): Set<number> {
  const started = membership.members().filter(({ hasStarted }) => hasStarted)
  return new Set([membership.nodeId, ...started.map(({ nodeId }) => nodeId)])
}

/** The age up to which even a short list is used again. It is below the interval of the fastest page. */
const FRESH_MS = 900

/** A value that is loaded on demand. The more it has cost, the longer it is used again. */
export class CachedValue<Value> {
  readonly #clock: Clock
  readonly #load: () => Promise<{ value: Value; restMs: number }>
  #entry: { value: Promise<Value>; expiresAt: number } | undefined

  constructor(clock: Clock, load: () => Promise<{ value: Value; restMs: number }>) {
    this.#clock = clock
    this.#load = load
  }

  read(): Promise<Value> {
    if (this.#entry && this.#clock.mono() < this.#entry.expiresAt) return this.#entry.value
    const value = this.#load().then(
      ({ value, restMs }) => {
        entry.expiresAt = this.#clock.mono() + FRESH_MS + restMs
        return value
      },
      error => {
        entry.expiresAt = -Infinity
        throw error
      },
    )
    const entry = { value, expiresAt: Infinity }
    this.#entry = entry
    return value
  }

  /** Makes the next reader load it again, so that users see their own change at once. */
  forget(): void {
    this.#entry = undefined
  }
}

/** Calls `visit` for each item, and lets other work run in between. */
export async function forEachInTurns<Item>(
  { backgroundWork }: ServiceHost,
  items: Iterable<Item>,
  visit: (item: Item) => void,
) {
  for (const item of items) {
    const nextTurn = backgroundWork.pause()
    if (nextTurn) await nextTurn
    visit(item)
  }
}

/** Returns a function that tells whether the caller may describe a resource. It asks once for each name. */
export function describable(
  { host, principal }: ConsoleCall,
  rightOn: typeof onTopic,
): (name: string) => boolean {
  const known = new Map<string, boolean>()
  return name => {
    if (!known.has(name)) known.set(name, host.auth.allows(principal, rightOn(name)))
    return known.get(name)!
  }
}

export function byName(a: { name: string }, b: { name: string }): number {
  return a.name < b.name ? -1 : a.name > b.name ? 1 : 0
}

/** Returns the order that `sort` names: a key of `keys`, with `-` before it for the largest first. */
export function orderOf<Row>(sort: string, keys: Record<string, (row: Row) => string | number>) {
  const [sign, keyOf] = [sort.startsWith('-') ? -1 : 1, keys[sort.replace('-', '')]!]
  return (a: Row, b: Row) => {
    const [first, second] = [keyOf(a), keyOf(b)]
    return first < second ? -sign : first > second ? sign : 0
  }
}

/** Returns the values of `sort` for these keys. */
export function sortsOf(keys: object): string[] {
  return Object.keys(keys).flatMap(key => [key, `-${key}`])
}
