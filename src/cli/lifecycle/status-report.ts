/**
 * The state of a data folder, as `loggerhead status` prints it. docs/reference/cli.md describes the fields.
 */
import type { Disk } from '../../base/disk.ts'
import { type Address, formatAddress } from '../../base/network.ts'
import { allPorts } from '../../services/catalogue.ts'
import { findFolderHolder, findNodes } from './folder-status.ts'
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
  /** The addresses of each service, by the name of its port. */
  readonly services: Readonly<Record<string, readonly string[]>>
  readonly log: string | null
  /** The nodes of `loggerhead start --nodes` or `--workers`, in the order of their ids. */
  readonly nodes: readonly StatusReport[]
}

export async function reportOf(disk: Disk, folder: string): Promise<StatusReport> {
  const user = await findFolderHolder(disk, folder)
  const [left] = user ? [] : await findNodes(disk, folder)
  if (left) return { ...(await reportOf(disk, left.folder)), state: left.user.record ? 'stopping' : 'in use' }
  const { holder, record } = user ?? {}
  const nodes = await Promise.all(
    Array.from({ length: record?.nodes ?? 0 }, (_, index) => reportOf(disk, `${folder}/${index + 1}`)),
  )
  const state = user ? (record?.state ?? 'in use') : 'stopped'
  // A node that was started again may have other ports.
  const addresses = (ofNode: (node: StatusReport) => readonly string[], own: readonly Address[] = []) => {
    const ofNodes = nodes.flatMap(node => ofNode(node)[0] ?? [])
    return ofNodes.length > 0 ? ofNodes : own.map(formatAddress)
  }
  const services = allPorts().map(({ name }) => [
    name,
    addresses(node => node.services[name]!, record?.ports?.[name]),
  ])
  return {
    state: state === 'ready' && nodes.some(node => node.state !== 'ready') ? 'degraded' : state,
    data: folder,
    program: holder?.name ?? null,
    pid: holder?.pid ?? null,
    host: holder?.host ?? null,
    since: holder?.since ?? null,
    brokers: addresses(node => node.brokers, record?.listeners),
    http: addresses(node => node.http, record?.http),
    services: Object.fromEntries(services),
    log: record?.log ?? null,
    nodes,
  }
}
