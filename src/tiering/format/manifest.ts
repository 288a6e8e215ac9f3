/**
 * The manifest of a partition: which pieces have its history, and all else that a restore needs. Pure.
 *
 *     manifest ─► page ─► piece, piece, …      up to 1,000 older pieces
 *              ─► page ─► …
 *              ─► piece, piece, …              the newest ones
 *
 * Invariants:
 * - The pages and pieces of a manifest follow each other without a gap or an overlap, and end at `endOffset`.
 * - A manifest of version v names only objects of its predecessor, and objects with its own id. Only an
 *   adoption goes further back.
 * - A piece has the checksum of its index, and the index has those of the batches.
 *
 * Manifests and pages are sealed files; see `docs/formats/remote.md`.
 */
import { CorruptionError } from '../../base/disk.ts'
import { decode, encode } from '../../protocol/codec.ts'
import {
  arrayOf,
  bool,
  type Decoded,
  type DecodedOf,
  int16,
  int32,
  int64,
  message,
  string,
  uint32,
  uuid,
} from '../../protocol/schema.ts'
import { openSealedFile, sealFile } from '../../storage/sealed-file.ts'

const MANIFEST_MAGIC = 'LHRM'
const PAGE_MAGIC = 'LHRP'
const VERSION = 1

const span = {
  startOffset: int64,
  /** Exclusive. */
  endOffset: int64,
  bytes: int64,
  /** −1 if no batch has a timestamp. */
  largestTimestamp: int64,
  /** The time from which `retention.ms` counts: the largest timestamp, or else the time of the upload. */
  retainedFromMs: int64,
}
/** `oldestPartMs` is the earliest `retainedFromMs` of the uploads that were merged into the piece. */
const piece = { id: string, ...span, oldestPartMs: int64, indexCrc: uint32 }
const page = { id: string, ...span, pieceCount: int32 }
const transaction = { producerId: int64, producerEpoch: int16, firstOffset: int64, isAborted: bool }

const PageBody = message('RemotePage', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { pieces: arrayOf(piece) },
})

const ManifestBody = message('RemoteManifest', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    id: string,
    writtenAtMs: int64,
    clusterId: string,
    topic: string,
    topicId: uuid,
    partition: int32,
    partitionCount: int32,
    configs: arrayOf({ name: string, value: string }),
    /** The start of the partition at the time of writing. It may be inside the first piece. */
    startOffset: int64,
    endOffset: int64,
    pages: arrayOf(page),
    pieces: arrayOf(piece),
    epochs: arrayOf({ epoch: int32, startOffset: int64 }),
    largestProducerId: int64,
    /** The transactions whose markers are at `endOffset` or later, and how they ended. */
    transactions: arrayOf(transaction),
    /** The end of the offsets that compaction has covered. */
    cleanedTo: int64,
    /** The time at which all tombstones below `cleanedTo` may go, or −1 if there are none. */
    lastHorizonMs: int64,
    /**
     * Objects that wait for their deletion, oldest first. A page may take its pieces. `atMs` is only for
     * people; `waitedMs` is the part of the delay that leaders have counted.
     */
    dropped: arrayOf({ name: string, atMs: int64, takesPieces: bool, waitedMs: int64.default(0).tagged(0) }),
    /** As `cleanedTo`, but it includes a cleaning that is not finished. */
    cleaningTo: int64.default(0).tagged(0),
    /** The `RetentionConfigs` in force, including inherited ones. Earlier versions wrote none. */
    retention: arrayOf({ name: string, value: string }).tagged(1),
  },
})

/** A range of offsets with its size and its times. */
export type ManifestSpan = Readonly<Decoded<typeof span>>
/** Whole batches in one object. Compaction may have removed some of them, or all. */
export type Piece = Readonly<Decoded<typeof piece>>
export type ManifestPage = Readonly<Decoded<typeof page>>
export type ManifestTransaction = Readonly<Decoded<typeof transaction>>
export type RemoteManifest = Readonly<DecodedOf<typeof ManifestBody>>
export type Dropped = RemoteManifest['dropped'][number]

export function isPage(span: ManifestSpan): span is ManifestPage {
  return 'pieceCount' in span
}

/** Returns the pages and the pieces that a manifest lists itself, in the order of their offsets. */
export function spansOf({ pages, pieces }: RemoteManifest): (ManifestPage | Piece)[] {
  return [...pages, ...pieces]
}

/** Returns the end of the records that may have replaced older ones with their keys. */
export function compactedBy({ cleanedTo, cleaningTo }: RemoteManifest): number {
  return Math.max(cleanedTo, cleaningTo)
}

/** Returns the span that adjacent spans cover together. */
export function joinSpans(spans: readonly ManifestSpan[]): ManifestSpan {
  let [bytes, largestTimestamp, retainedFromMs] = [0, -1, -1]
  for (const one of spans) {
    bytes += one.bytes
    largestTimestamp = Math.max(largestTimestamp, one.largestTimestamp)
    retainedFromMs = Math.max(retainedFromMs, one.retainedFromMs)
  }
  const [startOffset, endOffset] = [spans[0]?.startOffset ?? 0, spans.at(-1)?.endOffset ?? 0]
  return { startOffset, endOffset, bytes, largestTimestamp, retainedFromMs }
}

export function formatManifest(manifest: RemoteManifest): Buffer {
  requireAdjacent(spansOf(manifest), manifest.endOffset, `the new manifest ${manifest.id}`)
  return sealFile(MANIFEST_MAGIC, VERSION, encode(ManifestBody, 0, manifest))
}

/** Throws `CorruptionError` or `UnknownVersionError`, in which `file` names the object. */
export function parseManifest(bytes: Buffer, file: string): RemoteManifest {
  const manifest = decode(ManifestBody, 0, openSealedFile(MANIFEST_MAGIC, VERSION, bytes, file).body)
  requireAdjacent(spansOf(manifest), manifest.endOffset, file)
  return manifest
}

export function formatPage(pieces: readonly Piece[]): Buffer {
  requireAdjacent(pieces, undefined, 'a new page')
  return sealFile(PAGE_MAGIC, VERSION, encode(PageBody, 0, { pieces }))
}

export function parsePage(bytes: Buffer, file: string): readonly Piece[] {
  const { pieces } = decode(PageBody, 0, openSealedFile(PAGE_MAGIC, VERSION, bytes, file).body)
  requireAdjacent(pieces, undefined, file)
  return pieces
}

function requireAdjacent(spans: readonly ManifestSpan[], lastEnd: number | undefined, file: string): void {
  for (const [i, { startOffset, endOffset }] of spans.entries()) {
    const next = spans[i + 1]?.startOffset ?? lastEnd ?? endOffset
    if (startOffset < endOffset && endOffset === next) continue
    throw new CorruptionError(file, 0, `offsets ${startOffset} to ${endOffset} are followed by ${next}`)
  }
}
