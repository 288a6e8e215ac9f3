/**
 * The records of a volume, and its header. docs/formats/volume.md has their values.
 *
 *     h                             the header
 *     d block(5) ~generation(4)     data: 4 KiB, or nothing for zeros that hide an older generation
 *     s name                        a snapshot
 *     f                             the holders that have lost the volume without a goodbye
 *     o                             the holders that have opened it, and neither written nor said goodbye
 *     g                             the progress of the sweep
 *
 * Epochs are offsets in the log. So none is used twice, not even after a restore.
 */
import { type BlobTransaction, type BlobView, CommandError } from '../../../blob-log/blob-log.ts'
import { memoizedJsonReader, putJson } from '../../../blob-log/records.ts'
import { findRule, type StoredRule } from '../../exports/rules.ts'

export const VOLUME_BLOCK_BYTES = 4_096
/** A block's number has five bytes. */
export const VOLUME_BYTES_MAX = 2 ** 50

export const VOLUME_HEADER = Buffer.from('h')

export interface VolumeHeader {
  /** In bytes, a multiple of 512. */
  readonly size: number
  readonly rules: readonly StoredRule[]
  /** Writes go to this generation. Each snapshot and each rollback begins a new one. */
  readonly generation: number
  /** The generations of the snapshots, in ascending order. */
  readonly snapshots: readonly number[]
  /** The generations that were rolled back and still have records, as the first and the last of each run. */
  readonly hidden: readonly (readonly [first: number, last: number])[]
  /** Only a write with this epoch is stored. */
  readonly epoch: number
  /** The last attachment. It stays when it has ended. */
  readonly attachment: VolumeAttachment
}

export interface VolumeAttachment {
  /** Empty if nobody has attached since the volume was created or rolled back. */
  readonly holder: string
  /** The epoch at which the holder's connection was opened. */
  readonly connection: number
  /** The epoch at which it has attached for the last time. */
  readonly epoch: number
  /** The last sign of life. Missing if the attachment has ended. */
  readonly renewed?: BlobTransaction['tenure'] | undefined
}

export type VolumeErrorCode =
  | 'NoSuchVolume'
  | 'NoSuchSnapshot'
  | 'AlreadyExists'
  /** The address list does not allow it. */
  | 'AccessDenied'
  /** The connection has lost the volume, or cannot get it. */
  | 'Fenced'
  /** Nothing was written. The connection must attach again. */
  | 'StaleEpoch'
  | 'InUse'
  | 'NoSpace'
  | 'Invalid'

export function failVolume(code: VolumeErrorCode, message: string): never {
  throw new CommandError(code, message)
}

export const findHeader = memoizedJsonReader<VolumeHeader>(VOLUME_HEADER)

export async function requireHeader(view: BlobView): Promise<VolumeHeader> {
  return (await findHeader(view)) ?? failVolume('NoSuchVolume', 'the volume is still being created')
}

export function putHeader(transaction: BlobTransaction, header: VolumeHeader): void {
  putJson(transaction, VOLUME_HEADER, header)
}

/** Returns the rule for a client's address, which is a result of `ruleAddressOf`. */
export function requireRule({ rules }: VolumeHeader, address: string, isWrite = false): StoredRule {
  const rule = findRule(rules, address)
  if (!rule)
    failVolume(
      'AccessDenied',
      "the client's address is not in the volume's list: see `loggerhead volume allow`",
    )
  if (isWrite && rule.isReadOnly) failVolume('AccessDenied', 'the address of the client has read-only access')
  return rule
}
