/**
 * Decides which connection may write. The epoch is the fence, and needs no clock. The lease only decides
 * whether another holder may attach.
 *
 *     open ─► attach ─► write, renew, … ─► detach
 *               ▲          │ StaleEpoch, or an unknown outcome
 *               └──────────┘
 *
 * Invariants:
 * - A connection attaches only if no other holder has written since it was opened. So its cache is not stale.
 * - Of two connections of one holder, the one that was opened later wins.
 * - A holder that has lost the volume without `detach` stays out until an operator releases it.
 */
import type { BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { putJson, readJson } from '../../../blob-log/records.ts'
import {
  failVolume,
  putHeader,
  requireHeader,
  requireRule,
  type VolumeAttachment,
  type VolumeHeader,
} from './header.ts'

export const LEASE_MS = 10_000
const FENCED = Buffer.from('f')
/** Beyond this number, the holder that was fenced first is forgotten. */
const FENCED_MAX = 1_000
const IDLE = Buffer.from('o')
/** Beyond this number, the holder that has opened the volume first is forgotten. */
const IDLE_MAX = 100

/** A connection that may write. */
export interface VolumeClaim extends Pick<VolumeAttachment, 'holder' | 'connection'> {
  readonly address: string
}

/** Opens a volume for a holder. `connection` is missing if it may only read, as while another one has it. */
export async function open(
  transaction: BlobTransaction,
  { holder, address }: Omit<VolumeClaim, 'connection'>,
): Promise<{ size: number; connection?: number }> {
  const header = await requireHeader(transaction)
  const { size, attachment } = header
  if (requireRule(header, address).isReadOnly) return { size }
  await requireUnfenced(transaction, holder)
  if (attachment.holder !== holder && hasLease(transaction, attachment)) return { size }
  const idle = await readIdle(transaction)
  if (!idle.has(holder))
    putJson(transaction, IDLE, [...idle.set(holder, transaction.offset)].slice(-IDLE_MAX))
  // A holder that is still alive must attach before its next write, and so tells this connection of it.
  putHeader(transaction, { ...header, epoch: transaction.offset })
  return { size, connection: transaction.offset }
}

/** Returns what `open` would, and changes nothing. */
export function probe(
  transaction: BlobTransaction,
  claim: Omit<VolumeClaim, 'connection'>,
): ReturnType<typeof open> {
  return open(transaction, claim).finally(() => transaction.discard())
}

/**
 * Returns a new epoch for the writes of a connection. No write with an earlier one is stored from now on.
 * `mayBeStale` says that the volume has changed since an earlier connection of the holder, which has neither
 * written nor said goodbye. That is no reason to refuse: a standby host that has restarted looks the same.
 */
export async function attach(
  transaction: BlobTransaction,
  claim: VolumeClaim,
): Promise<{ epoch: number; mayBeStale: boolean }> {
  const { holder, connection } = claim
  const header = await requireHeader(transaction)
  const last = header.attachment
  requireRule(header, claim.address, true)
  await requireUnfenced(transaction, holder)
  if (last.holder === holder) {
    if (connection < last.connection) failVolume('Fenced', `a newer connection of ${holder} has taken over`)
    if (connection === last.connection && !last.renewed) failVolume('Fenced', 'the attachment has ended')
  } else {
    if (connection < last.epoch)
      failVolume('Fenced', 'the volume has changed since the connection was opened')
    if (hasLease(transaction, last)) failVolume('Fenced', `${last.holder} holds the volume`)
    await fence(transaction, last)
  }
  const epoch = transaction.offset
  const attachment = { holder, connection, epoch, renewed: transaction.tenure }
  putHeader(transaction, { ...header, epoch, attachment })
  const idleSince = (await endIdle(transaction, holder)) ?? connection
  return { epoch, mayBeStale: last.holder !== holder && idleSince < last.epoch }
}

/** Extends the lease. A newer connection of the holder may too, because it attaches only when it writes. */
export async function renew(transaction: BlobTransaction, claim: VolumeClaim): Promise<void> {
  const header = await requireHeader(transaction)
  requireRule(header, claim.address, true)
  const { holder, connection, renewed } = header.attachment
  if (!renewed || holder !== claim.holder || connection > claim.connection)
    failVolume('Fenced', 'the connection has lost the volume')
  putHeader(transaction, { ...header, attachment: { ...header.attachment, renewed: transaction.tenure } })
}

/** Ends the attachment of a connection, if it has one. */
export async function detach(transaction: BlobTransaction, claim: VolumeClaim): Promise<void> {
  const header = await requireHeader(transaction)
  const { connection, renewed } = header.attachment
  if (renewed && connection === claim.connection) putHeader(transaction, ended(transaction, header))
  await endIdle(transaction, claim.holder)
}

/** Lets the fenced holders in again. With `isForced`, the present holder is fenced in their place. */
export async function release(
  transaction: BlobTransaction,
  { isForced }: { isForced?: boolean },
): Promise<void> {
  const header = await requireHeader(transaction)
  transaction.delete(FENCED)
  if (isForced) putHeader(transaction, await evict(transaction, header))
}

/** Fences the holder, if there is one. Returns a header with which no open connection can attach. */
export async function evict(transaction: BlobTransaction, header: VolumeHeader): Promise<VolumeHeader> {
  const epoch = transaction.offset
  await fence(transaction, header.attachment)
  return { ...header, epoch, attachment: { holder: '', connection: epoch, epoch } }
}

/** A new leader does not know when the holder was last heard, and grants it a whole lease. */
export function hasLease({ tenure }: BlobTransaction, { renewed }: VolumeAttachment): boolean {
  return renewed !== undefined && tenure.ms - (renewed.term === tenure.term ? renewed.ms : 0) < LEASE_MS
}

export async function readFenced(view: BlobView): Promise<string[]> {
  return (await readJson<string[]>(view, FENCED)) ?? []
}

/** Returns the holders that have opened the volume and not written since, with their first connections. */
async function readIdle(view: BlobView): Promise<Map<string, number>> {
  return new Map(await readJson<[string, number][]>(view, IDLE))
}

async function endIdle(transaction: BlobTransaction, holder: string): Promise<number | undefined> {
  const idle = await readIdle(transaction)
  const connection = idle.get(holder)
  if (!idle.delete(holder)) return undefined
  if (idle.size > 0) putJson(transaction, IDLE, [...idle])
  else transaction.delete(IDLE)
  return connection
}

function ended({ offset }: BlobTransaction, header: VolumeHeader): VolumeHeader {
  return { ...header, epoch: offset, attachment: { ...header.attachment, renewed: undefined } }
}

async function fence(transaction: BlobTransaction, { holder, renewed }: VolumeAttachment): Promise<void> {
  if (renewed) putJson(transaction, FENCED, [...(await readFenced(transaction)), holder].slice(-FENCED_MAX))
}

async function requireUnfenced(view: BlobView, holder: string): Promise<void> {
  if ((await readFenced(view)).includes(holder))
    failVolume(
      'Fenced',
      `${holder} has lost the volume: unmount it there, then run \`loggerhead volume release\``,
    )
}
