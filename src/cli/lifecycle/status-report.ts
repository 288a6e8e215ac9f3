/**
 * The state of a data folder, as `loggerhead status` prints it. docs/reference/cli.md describes the fields.
 */
import type { Disk } from '../../base/disk.ts'
import { formatAddress } from '../../base/network.ts'
import { findNodes, findUser } from './folder-status.ts'
import type { ProcessRecord } from './process-files.ts'

export interface StatusReport {
  /** `degraded`: a node of a cluster that was ready is not. `in use`: another program has the folder. */
  readonly state: ProcessRecord['state'] | 'degraded' | 'in use' | 'stopped'
  readonly data: string
  /** The name under which the process has locked the folder. */
  readonly program: string | null
  readonly pid: number | null
  readonly host: string | null
  readonly since: string | null
  readonly brokers: readonly string[]
  readonly http: readonly string[]
  /** The addresses of the schema registry. */
  readonly schemas: readonly string[]
  /** The addresses of the event bus. */
  readonly events: readonly string[]
  /** The addresses of S3's API. */
  readonly s3: readonly string[]
  readonly log: string | null
  /** The nodes of `loggerhead start --nodes` or `--workers`, in the order of their ids. */
  readonly nodes: readonly StatusReport[]
}

export async function reportOf(disk: Disk, folder: string): Promise<StatusReport> {
  const user = await findUser(disk, folder)
  const [left] = user ? [] : await findNodes(disk, folder)
  if (left) return { ...(await reportOf(disk, left.folder)), state: left.user.record ? 'stopping' : 'in use' }
  const { holder, record } = user ?? {}
  const nodes = await Promise.all(
    Array.from({ length: record?.nodes ?? 0 }, (_, index) => reportOf(disk, `${folder}/${index + 1}`)),
  )
  const state = user ? (record?.state ?? 'in use') : 'stopped'
  // A node that was started again may have other ports.
  const addresses = (
    kind: 'brokers' | 'http' | 'schemas' | 'events' | 's3',
    own: ProcessRecord['listeners'] = [],
  ) => {
    const ofNodes = nodes.flatMap(node => node[kind][0] ?? [])
    return ofNodes.length > 0 ? ofNodes : own.map(formatAddress)
  }
  return {
    state: state === 'ready' && nodes.some(node => node.state !== 'ready') ? 'degraded' : state,
    data: folder,
    program: holder?.name ?? null,
    pid: holder?.pid ?? null,
    host: holder?.host ?? null,
    since: holder?.since ?? null,
    brokers: addresses('brokers', record?.listeners),
    http: addresses('http', record?.http),
    schemas: addresses('schemas', record?.ports?.schemas),
    events: addresses('events', record?.ports?.events),
    s3: addresses('s3', record?.ports?.s3),
    log: record?.log ?? null,
    nodes,
  }
}
