/**
 * Replaces the names in metrics with aliases, for a scraper that has not logged in. All series remain, so
 * dashboards and alerts work as they do with the names.
 *
 * Invariants:
 * - A label is hidden unless it is listed here, so a new one leaks nothing. Nor do those that clients push.
 * - With the same key, a name has the same alias. Alerts join the series of different brokers.
 */
import { hmac } from '../security/hashes.ts'

/** The labels whose values come from the broker and its settings, and never from a client. */
const PUBLIC_LABELS: ReadonlySet<string> = new Set([
  ...['From', 'To', 'address', 'api', 'current_state', 'directory', 'from', 'grpc_code', 'grpc_method'],
  ...['grpc_service', 'grpc_type', 'id', 'kind', 'le', 'limit', 'listener', 'logDirectory', 'method'],
  ...['metric', 'networkProcessor', 'node', 'operation', 'outcome', 'partition', 'problem', 'quantile'],
  ...['reason', 'request', 'resource', 'result', 'server_version', 'source', 'state', 'status', 'store'],
  ...['subject', 'task', 'to', 'type', 'version', 'what'],
])
const LABEL = /(?<=[{,])(\w+)="((?:[^"\\\n]|\\.)*)"/g
/** The alert for stuck queues skips the groups of `loggerhead group redrive` by this suffix. */
const KEPT_SUFFIX = '.redrive'
const ALIAS_BYTES = 8
/** About a millisecond of work. */
const SLICE_LENGTH = 64 << 10

/** Takes a text in the format of Prometheus. `pause` lets other work run. */
export async function hideNames(text: string, key: Buffer, pause: () => Promise<void>): Promise<string> {
  const aliases = new Map<string, string>()
  const aliasOf = (name: string) =>
    `hidden-${hmac('sha256', key, name).toString('hex', 0, ALIAS_BYTES)}` +
    (name.endsWith(KEPT_SUFFIX) ? KEPT_SUFFIX : '')
  const hide = (pair: string, label: string, value: string) =>
    value === '' || PUBLIC_LABELS.has(label)
      ? pair
      : `${label}="${aliases.getOrInsertComputed(value, aliasOf)}"`
  const slices: string[] = []
  for (let from = 0; from < text.length;) {
    const end = text.indexOf('\n', from + SLICE_LENGTH) + 1 || text.length
    slices.push(text.slice(from, end).replace(LABEL, hide))
    from = end
    await pause()
  }
  return slices.join('')
}
