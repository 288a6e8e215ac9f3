/** Answers `/health`, `/livez`, `/readyz` and `/version`, as etcd does. */
import type { HttpResponse } from '../../../base/http/http.ts'
import { AlarmType, nameOfAlarm } from '../../../kv/machine/alarms.ts'
import type { KvServingNode, NodeReadiness } from '../grpc/kv-serving-node.ts'
import { ETCD_VERSION } from '../grpc/maintenance-service.ts'
import { kvJsonResponse, kvTextResponse } from './responses.ts'

const NO_LEADER = 'RAFT NO LEADER'
/** The key that is read. It need not exist. */
const KEY = Buffer.of(0)

export interface HealthSources {
  readonly open: () => Promise<{ readonly node: KvServingNode }>
  readonly isUsed: () => boolean
  readonly hasController: () => boolean
  readonly readiness: Pick<NodeReadiness, 'reason'>
}

/**
 * Answers whether the store has no alarm and can be read, and whether this broker has caught up since its
 * start. With `?serializable=true`, which liveness probes use, it is enough that this broker can read its own
 * replica. `?exclude=NOSPACE` ignores an alarm. A store that nobody has used yet is healthy if the cluster
 * could create it.
 */
export async function serveHealth(query: URLSearchParams, sources: HealthSources): Promise<HttpResponse> {
  const serializable = query.get('serializable') === 'true'
  const findFault = async () => {
    const alarm = await findAlarm(sources, name => !query.getAll('exclude').includes(name))
    return alarm ? `ALARM ${alarm}` : validateHealth(sources, serializable)
  }
  const reason = (serializable ? undefined : findLag(sources)) ?? (await findFault())
  const body = JSON.stringify({ health: String(reason === undefined), reason: reason ?? '' })
  return reason === undefined ? kvTextResponse(200, body) : kvTextResponse(503, `${body}\n`)
}

/** These probes need no login, and the broker's own reason names partitions. */
function findLag({ readiness }: HealthSources): string | undefined {
  return readiness.reason && 'this node has not caught up with the cluster: see /health/ready for the reason'
}

async function validateHealth(
  { open, isUsed, hasController }: HealthSources,
  serializable: boolean,
): Promise<string | undefined> {
  if (!isUsed()) return serializable || hasController() ? undefined : NO_LEADER
  try {
    const { node } = await open()
    if (!serializable && node.leaderId === 0) return NO_LEADER
    await node.store.range({ key: KEY, serializable })
    return undefined
  } catch (error) {
    return `RANGE ERROR:${(error as Error).message}`
  }
}

/** Returns the name of the first alarm that counts. Undefined if there is none. */
async function findAlarm(
  { open, isUsed }: HealthSources,
  counts: (name: string) => boolean,
): Promise<string | undefined> {
  if (!isUsed()) return undefined
  // A store that cannot be opened has no alarms, and cannot be read either.
  const alarms = await open().then(
    ({ node }) => node.store.region.machine.alarms,
    () => [],
  )
  return alarms.map(({ alarm }) => nameOfAlarm(alarm)).find(counts)
}

type Check = (sources: HealthSources) => Promise<string | undefined>
const isReadable: Check = sources => validateHealth(sources, true)
const isIntact: Check = async sources => {
  const alarm = await findAlarm(sources, name => name === nameOfAlarm(AlarmType.CORRUPT))
  return alarm && `alarm activated: ${alarm}`
}

/** The checks of each probe. A check returns the problem that it finds. */
const probes: Readonly<Record<string, Readonly<Record<string, Check>>>> = {
  livez: { serializable_read: isReadable },
  readyz: {
    data_corruption: isIntact,
    serializable_read: isReadable,
    linearizable_read: sources => validateHealth(sources, false),
    // A broker is a learner while the others fill it.
    non_learner: async sources => findLag(sources),
  },
}

/**
 * Answers a probe such as `/readyz`, or one of its checks such as `/readyz/linearizable_read`. Returns
 * undefined if there is no such path.
 */
export async function serveProbe(
  path: string,
  query: URLSearchParams,
  sources: HealthSources,
): Promise<HttpResponse | undefined> {
  const [, probe = '', name, ...rest] = path.split('/')
  const checks = Object.hasOwn(probes, probe) ? Object.entries(probes[probe]!) : []
  const excluded = name === undefined ? query.getAll('exclude') : []
  const chosen = checks.filter(([check]) => (name ?? check) === check && !excluded.includes(check))
  if (checks.length === 0 || rest.length > 0 || (name !== undefined && chosen.length === 0)) return undefined
  const lines: string[] = []
  let isFine = true
  for (const [check, run] of chosen) {
    const problem = await run(sources)
    lines.push(problem === undefined ? `[+]${check} ok\n` : `[-]${check} failed: ${problem}\n`)
    isFine &&= problem === undefined
  }
  if (!isFine) return kvTextResponse(503, `${lines.join('')}\n`)
  return kvTextResponse(200, `${query.has('verbose') ? lines.join('') : ''}ok\n`)
}

export function serveVersion(): HttpResponse {
  return kvJsonResponse(200, { etcdserver: ETCD_VERSION, etcdcluster: ETCD_VERSION, storage: ETCD_VERSION })
}
