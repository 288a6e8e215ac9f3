/** Shows which keys the clients of this broker's key-value store watch. It creates no store. */
import type { ViewContext } from './introspection-view.ts'

/** A broker may have many more watchers than one turn of the event loop can group. */
const GROUPED_MAX = 5_000
const SPANS_MAX = 50
const KEY_BYTES_MAX = 256

/** Returns the spans with the most watchers. Their ends are in Latin-1, and may be cut. */
export async function watchers({ context }: ViewContext) {
  const watches = (await context.store.node()).replica?.store.watches
  const text = (key: Buffer) => key.toString('latin1', 0, KEY_BYTES_MAX)
  const groups = Map.groupBy(watches?.all.take(GROUPED_MAX) ?? [], ({ span: { from, to } }) =>
    to ? `${text(from)}\u0100${text(to)}` : text(from),
  )
  const largest = [...groups.values()].sort((a, b) => b.length - a.length).slice(0, SPANS_MAX)
  const spans = largest.map(group => {
    const { from, to } = group[0]!.span
    return { from: text(from), to: to && text(to), watchers: group.length }
  })
  return { count: watches?.count ?? 0, spans }
}
