/**
 * Finds what the brokers of a simulated cluster still have although all clients have gone: connections,
 * requests, files and timers. This would grow until a broker ends.
 */
import type { MemoryNetwork } from '../../src/base/memory/memory-network.ts'
import type { ClusterNode } from './cluster-nodes.ts'

/** The resources of a broker after all clients have gone. */
export interface Remains {
  /** The hosts at the other ends of its connections. */
  readonly remotes: readonly string[]
  /** The paths of its open files. If a file is open twice, it is there twice. */
  readonly files: readonly string[]
  /** The open files that were deleted. */
  readonly deletedFiles: readonly string[]
  readonly timers: number
  /** The metrics of the broker that have no labels, by name. */
  readonly metrics: ReadonlyMap<string, number>
}

/** A broker has two connections with each of the others, one for each direction. */
const LINKS_MAX = 2
/** A broker has about 20 tasks that it repeats, and sometimes a few more timers for what it does just now. */
const TIMERS_MAX = 40
/** Files of the journal are open twice, once to be written and once to be read. */
const FILE_USES_MAX = 2

/** These metrics are 0 when a broker has no clients. */
const UNUSED = [
  'loggerhead_kv_connections',
  'loggerhead_request_bytes_held',
  'loggerhead_response_bytes_held',
  'loggerhead_response_bytes_waiting',
]

export async function remainsOf({ host, broker }: ClusterNode, network: MemoryNetwork): Promise<Remains> {
  const files = Array.from(host.disk.openFiles, ({ path }) => path)
  const areThere = await Promise.all(files.map(path => host.disk.exists(path)))
  return {
    remotes: Array.from(network.host(host.name).connections, ({ remote }) => remote.host),
    files,
    deletedFiles: files.filter((_, index) => !areThere[index]),
    timers: host.clock.timers,
    metrics: metricsIn(await broker!.metrics()),
  }
}

/**
 * Returns the first thing of which a broker has too much, or undefined if there is none. `keptConnections`
 * may stay, because they belong to the brokers themselves.
 */
export function findExcess(
  remains: Remains,
  nodes: readonly string[],
  keptConnections = 0,
  timersMax = TIMERS_MAX,
): string | undefined {
  const { remotes, files, deletedFiles, timers, metrics } = remains
  const client = remotes.find(remote => !nodes.includes(remote))
  if (client) return `a connection with ${client}`
  const linked = findFrequent(remotes, LINKS_MAX)
  if (linked) return `more than ${LINKS_MAX} connections with ${linked}`
  if (deletedFiles.length > 0) return `the deleted file ${deletedFiles[0]}`
  const reopened = findFrequent(files, FILE_USES_MAX)
  if (reopened) return `${reopened} more than ${FILE_USES_MAX} times`
  if (timers > timersMax) return `${timers} timers`
  const connections = metrics.get('loggerhead_connections') ?? Infinity
  if (connections > keptConnections) return `loggerhead_connections at ${connections}`
  const used = UNUSED.find(name => metrics.get(name) !== 0)
  if (used) return `${used} at ${metrics.get(used)}`
  for (const [name, value] of metrics)
    if (value > (metrics.get(`${name}_max`) ?? Infinity)) return `${name} at ${value}, above its maximum`
  return undefined
}

/** Returns a text that occurs more than `most` times. */
function findFrequent(texts: readonly string[], most: number): string | undefined {
  return texts.find(text => texts.filter(other => other === text).length > most)
}

function metricsIn(text: string): Map<string, number> {
  const metrics = new Map<string, number>()
  for (const line of text.split('\n')) {
    const [name, value, ...rest] = line.split(' ')
    if (name && !/[#{]/.test(name) && rest.length === 0) metrics.set(name, Number(value))
  }
  return metrics
}
