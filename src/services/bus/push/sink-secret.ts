/** Hides the path and the query of a sink's URL. For services such as Slack, they are the password. Pure. */

const HIDDEN = '/…'

export function hiddenSinkOf(sink: string): string {
  const { origin, href } = new URL(sink)
  return href === `${origin}/` ? sink : origin + HIDDEN
}

export function isHiddenSink(sink: string): boolean {
  return sink === URL.parse(sink)?.origin + HIDDEN
}

/** Cleans a response of the sink, such as "Cannot POST /hooks/4711". It reaches statuses and dead letters. */
export function withoutSinkPath(text: string, { pathname, search }: URL): string {
  const rest = search ? text.replaceAll(search.slice(1), '…') : text
  return pathname === '/' ? rest : rest.replaceAll(pathname, HIDDEN)
}
