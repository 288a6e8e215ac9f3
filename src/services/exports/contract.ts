/** Defines what operators see of volumes and file systems, in the JSON API and in the console. */

import type { HttpRequest } from '../../base/http/http.ts'
import type { BlobUsage } from '../../blob-log/blob-log.ts'
import { type ContractCaller, contract } from '../contract.ts'
import type { ExportRule } from './rules.ts'

/** The contract of each kind of exports, by the name of its port. */
export const Exports = {
  volumes: contract<ExportAccess, ExportCaller>('volumes'),
  files: contract<ExportAccess, ExportCaller>('files'),
}

export interface ExportCaller extends ContractCaller {
  readonly request: Pick<HttpRequest, 'header'>
}

/** The facts that the state machine knows. Each kind has some of them. */
export interface ExportState {
  readonly rules: readonly ExportRule[]
  /** The size of a volume, or the quota of a file system, in bytes. */
  readonly size?: number | undefined
  readonly holder?: { readonly name: string; readonly hasLease: boolean } | undefined
  readonly fenced?: readonly string[]
  readonly snapshots?: readonly { readonly name: string; readonly size: number; readonly createdMs: number }[]
  readonly usedBytes?: number
  readonly inodes?: number
}

export interface ExportView extends ExportState, BlobUsage {
  readonly name: string
  /** The command with which Linux attaches or mounts it through the broker that was asked. */
  readonly command: string
}

/** A line of a list. One that has no leader, or whose creation was cut off, has only a `problem`. */
export type ExportRow = Partial<ExportView> & { readonly name: string; readonly problem?: string }

export interface ExportAccess {
  /** Returns the names that the caller may see, in their order. */
  names(): Promise<string[]>
  /** Describes one of `names`, within two seconds. */
  summarize(name: string): Promise<ExportRow>
}
