/**
 * Reads and writes the meta page of a checkpoint, which says where the root and the list of free pages are.
 *
 * The meta page is stored twice, in page 0 and in page 1. A checkpoint writes and syncs these two pages one
 * after the other. Only then may pages of the previous checkpoint be reused. So after any crash, or if one of
 * the two meta pages is damaged, the other one still points to a complete tree.
 */
import { CorruptionError } from '../../base/disk.ts'
import { readStoredInt64, writeStoredInt64 } from '../int64.ts'
import { openSealedFile, sealFile, UnknownVersionError } from '../sealed-file.ts'
import { PAGE_BYTES_MAX, PAGE_BYTES_MIN } from './page-layout.ts'

const MAGIC = 'LHBT'
const VERSION = 1
const BODY_BYTES = 40
const SEALED_BYTES = 16 + BODY_BYTES
/** Number of pages at the start of the file that are meta pages. */
export const META_PAGES = 2

export interface MetaPage {
  pageBytes: number
  root: number
  /** Sequence number of the first batch that the tree does not contain. */
  sequence: number
  /** Number of checkpoints since the file was created. */
  checkpoint: number
  pageCount: number
  /** Number of the first overflow page in which the list of free pages is stored; 0 if there is no list. */
  freelistPage: number
  freelistBytes: number
}

export function encodeMeta(meta: MetaPage): Buffer {
  const body = Buffer.alloc(BODY_BYTES)
  body.writeUInt32BE(meta.pageBytes, 0)
  body.writeUInt32BE(meta.root, 4)
  writeStoredInt64(body, 8, meta.sequence)
  writeStoredInt64(body, 16, meta.checkpoint)
  body.writeUInt32BE(meta.pageCount, 24)
  body.writeUInt32BE(meta.freelistPage, 28)
  body.writeUInt32BE(meta.freelistBytes, 32)
  const page = Buffer.alloc(meta.pageBytes)
  page.set(sealFile(MAGIC, VERSION, body))
  return page
}

/**
 * Returns the newer one of the two meta pages. `bytes` is the beginning of the file. Throws if both meta
 * pages are corrupted.
 */
export function decodeMeta(bytes: Buffer, file: string): MetaPage {
  const first = decodeAt(bytes, 0, file)
  if (first) return newer(first, decodeAt(bytes, first.pageBytes, file))
  // If the first meta page is corrupted, the page size is unknown. So the second meta page is searched for at
  // every position where it could begin.
  for (let at = PAGE_BYTES_MIN; at <= PAGE_BYTES_MAX; at += PAGE_BYTES_MIN) {
    const second = decodeAt(bytes, at, file)
    if (second?.pageBytes === at) return second
  }
  throw new CorruptionError(file, 0, 'both meta pages are corrupted')
}

function newer(first: MetaPage, second: MetaPage | undefined): MetaPage {
  return second && second.checkpoint > first.checkpoint ? second : first
}

function decodeAt(bytes: Buffer, at: number, file: string): MetaPage | undefined {
  if (bytes.length < at + SEALED_BYTES) return undefined
  let body: Buffer
  try {
    body = openSealedFile(MAGIC, VERSION, bytes.subarray(at, at + SEALED_BYTES), file).body
  } catch (error) {
    if (error instanceof UnknownVersionError) throw error
    return undefined
  }
  return {
    pageBytes: body.readUInt32BE(0),
    root: body.readUInt32BE(4),
    sequence: readStoredInt64(body, 8, file),
    checkpoint: readStoredInt64(body, 16, file),
    pageCount: body.readUInt32BE(24),
    freelistPage: body.readUInt32BE(28),
    freelistBytes: body.readUInt32BE(32),
  }
}
