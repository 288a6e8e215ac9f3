/** The state machine of a volume: the one list of its commands and queries. All of them are pure. */
import type { BlobLog, BlobMachine, BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { hasLetter } from '../../../blob-log/records.ts'
import { type ExportRule, toStoredRules } from '../../exports/rules.ts'
import { attach, detach, hasLease, open, probe, readFenced, release, renew } from './attachment.ts'
import { extents, read, trim, write } from './blocks.ts'
import { failVolume, findHeader, putHeader, requireHeader, requireRule, VOLUME_BYTES_MAX } from './header.ts'
import {
  deleteSnapshot,
  isSweeping,
  listSnapshots,
  requireSnapshot,
  rollback,
  snapshot,
  sweep,
} from './snapshots.ts'

export const volumeMachine = {
  isData: key => hasLetter(key, 'd'),
  commands: {
    initialize,
    configure,
    describe,
    open,
    probe,
    attach,
    renew,
    detach,
    release,
    write,
    trim,
    snapshot,
    deleteSnapshot,
    rollback,
    sweep,
  },
  idempotent: new Set(['describe', 'open', 'probe', 'attach', 'renew', 'detach', 'sweep']),
  // The first copy of a write could still arrive after newer data.
  fenced: new Set(['write', 'trim']),
  anyView: new Set(['read', 'extents']),
  listings: new Set(['extents']),
  despiteLoss: new Set(['describe', 'inspect', 'open', 'probe', 'attach', 'renew', 'detach']),
  queries: { inspect, read, extents },
} satisfies BlobMachine

export type VolumeMachine = typeof volumeMachine
export type Volume = BlobLog<VolumeMachine>

export interface VolumeConfig {
  readonly size: number
  readonly rules: readonly ExportRule[]
}

async function initialize(transaction: BlobTransaction, { size, rules }: VolumeConfig): Promise<void> {
  if (await findHeader(transaction)) failVolume('AlreadyExists', 'the volume already exists')
  requireSize(size)
  const epoch = transaction.offset
  const attachment = { holder: '', connection: epoch, epoch }
  const empty = { generation: 0, snapshots: [], hidden: [], epoch, attachment }
  putHeader(transaction, { size, rules: toStoredRules(rules), ...empty })
}

/** Lets a volume grow, or replaces its address list. */
async function configure(transaction: BlobTransaction, change: Partial<VolumeConfig>): Promise<void> {
  const header = await requireHeader(transaction)
  const { size = header.size, rules = header.rules } = change
  requireSize(size)
  if (size < header.size)
    failVolume('Invalid', `a volume cannot shrink, and this one has ${header.size} bytes`)
  putHeader(transaction, { ...header, size, rules: toStoredRules(rules) })
}

/** Returns what an operator sees. It changes nothing, but only the leader knows of the lease. */
async function describe(transaction: BlobTransaction, _: object) {
  const { size, rules, attachment } = await requireHeader(transaction)
  return {
    size,
    rules: rules.map(({ prefix: _prefix, ...rule }): ExportRule => rule),
    holder: attachment.renewed && { name: attachment.holder, hasLease: hasLease(transaction, attachment) },
    fenced: await readFenced(transaction),
    snapshots: await listSnapshots(transaction),
    isSweeping: await isSweeping(transaction),
  }
}

/** Opens a volume or one of its snapshots for reading. */
async function inspect(view: BlobView, input: { address: string; snapshot?: string | undefined }) {
  const header = await requireHeader(view)
  requireRule(header, input.address)
  const found = input.snapshot === undefined ? undefined : await requireSnapshot(view, input.snapshot)
  return { size: (found ?? header).size, snapshot: found?.generation }
}

function requireSize(size: number): void {
  if (!(size > 0 && size <= VOLUME_BYTES_MAX && size % 512 === 0))
    failVolume('Invalid', `the size is ${size}, but it must be a multiple of 512 bytes, and at most 1 PiB`)
}
