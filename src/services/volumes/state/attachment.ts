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
 * - A holder that has lost the volume without `detach` stays out until an operator releases it. So does one
 *   that has never written, if the volume has changed since it was opened. The client may have reconnected
 *   by itself, with its cache, and NBD cannot tell that from a new client.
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
const IDLE_MAX = 1_000

/** A connection that may write. */
export interface VolumeClaim extends Pick<VolumeAttachment, 'holder' | 'connection'> {
  readonly address: string
  /** Set for a connection that only reads, because another holder had the lease. */
  readonly isStandby?: boolean
}

/** The epochs at which a holder has opened its first and its last connection, since its last goodbye. */
type IdleHolders = Map<string, [first: number, last?: number]>

/**
 * Opens a volume for a holder. `connection` is missing if it may only read. `isHeld` says that the reason is
 * the lease of another holder. The caller then opens it again with `isStandby`, before it reads.
 */
export async function open(
  transaction: BlobTransaction,
  { holder, address, isStandby }: Omit<VolumeClaim, 'connection'>,
): Promise<{ size: number; connection?: number; isHeld?: boolean }> {
  const header = await requireHeader(transaction)
  const { size, attachment } = header
  if (requireRule(header, address).isReadOnly) return { size }
  const isHeld = !isStandby && attachment.holder !== holder && hasLease(transaction, attachment)
  // A holder that has never written may still read beside the present one.
  requireUnfenced(holder, await (isHeld ? readEvicted : readFenced)(transaction))
  if (isHeld) return { size, isHeld }
  const idle = await readIdle(transaction)
  putIdle(transaction, idle.set(holder, [idle.get(holder)?.[0] ?? transaction.offset, transaction.offset]))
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

/** Returns a new epoch for the writes of a connection. No write with an earlier one is stored from now on. */
export async function attach(transaction: BlobTransaction, claim: VolumeClaim): Promise<{ epoch: number }> {
  const { holder, connection } = claim
  const header = await requireHeader(transaction)
  const last = header.attachment
  requireRule(header, claim.address, true)
  requireUnfenced(holder, await readFenced(transaction))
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
  await endIdle(transaction, claim)
  return { epoch }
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
  await endIdle(transaction, claim)
}

/** Lets the fenced holders in again. With `isForced`, the present holder is fenced in their place. */
export async function release(
  transaction: BlobTransaction,
  { isForced }: { isForced?: boolean },
): Promise<void> {
  const header = await requireHeader(transaction)
  transaction.delete(FENCED)
  const idle = await readIdle(transaction)
  for (const holder of staleOf(idle, header)) idle.delete(holder)
  if (isForced) {
    putHeader(transaction, await evict(transaction, header))
    // The new epoch changes no block, so the caches of the others stay valid.
    for (const epochs of idle.values()) epochs[0] = transaction.offset
  }
  putIdle(transaction, idle)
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

/** Returns the holders that must not write, because their caches may be stale. */
export async function readFenced(view: BlobView): Promise<string[]> {
  const stale = staleOf(await readIdle(view), await requireHeader(view))
  return [...new Set([...(await readEvicted(view)), ...stale])]
}

async function readEvicted(view: BlobView): Promise<string[]> {
  return (await readJson<string[]>(view, FENCED)) ?? []
}

function staleOf(idle: IdleHolders, { attachment }: VolumeHeader): string[] {
  return [...idle.keys()].filter(
    holder => holder !== attachment.holder && idle.get(holder)![0] < attachment.epoch,
  )
}

/** Returns the holders that have opened the volume, and have neither written nor said goodbye since. */
async function readIdle(view: BlobView): Promise<IdleHolders> {
  const rows = (await readJson<[string, number, number?][]>(view, IDLE)) ?? []
  return new Map(rows.map(([holder, ...epochs]) => [holder, epochs]))
}

function putIdle(transaction: BlobTransaction, idle: IdleHolders): void {
  const rows = [...idle].map(([holder, epochs]) => [holder, ...epochs])
  if (rows.length > 0) putJson(transaction, IDLE, rows.slice(-IDLE_MAX))
  else transaction.delete(IDLE)
}

async function endIdle(transaction: BlobTransaction, claim: VolumeClaim): Promise<void> {
  const idle = await readIdle(transaction)
  const [first, last = first] = idle.get(claim.holder) ?? []
  // A goodbye may arrive after the holder's next process has connected, and says nothing about that one.
  if (last === undefined || claim.connection < last) return
  // A client that finds the volume read-only after reconnecting may say goodbye, and yet keep its cache.
  if (claim.isStandby && claim.connection !== first) return
  idle.delete(claim.holder)
  putIdle(transaction, idle)
}

function ended({ offset }: BlobTransaction, header: VolumeHeader): VolumeHeader {
  return { ...header, epoch: offset, attachment: { ...header.attachment, renewed: undefined } }
}

async function fence(transaction: BlobTransaction, { holder, renewed }: VolumeAttachment): Promise<void> {
  if (renewed) putJson(transaction, FENCED, [...(await readEvicted(transaction)), holder].slice(-FENCED_MAX))
}

function requireUnfenced(holder: string, fenced: readonly string[]): void {
  if (fenced.includes(holder))
    failVolume(
      'Fenced',
      `${holder} has lost the volume, and its cache may be stale: unmount it there, then run \`loggerhead volume release\``,
    )
}
