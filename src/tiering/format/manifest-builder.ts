/**
 * The next manifest of a partition, while it is being made. Uploads, retention, merging and compaction all
 * edit a draft, and the controller accepts or refuses their work as a whole.
 *
 * Invariants:
 * - Every object that a draft writes has the draft's id. It counts only once the manifest is accepted.
 * - A draft deletes nothing. It lists what it no longer needs as dropped.
 * - Only the pages that an edit touches are read and written again.
 */
import { invariant } from '../../base/assert.ts'
import { crc32c } from '../../base/crc32c.ts'
import {
  type Dropped,
  formatManifest,
  formatPage,
  isPage,
  joinSpans,
  type ManifestPage,
  type Piece,
  type RemoteManifest,
  spansOf,
} from './manifest.ts'
import { indexName, manifestName, markName, pageName, pieceName } from './names.ts'
import { formatPieceIndex, type PieceBuilder, type PieceIndex } from './piece.ts'
import type { RemotePartition } from './remote-partition.ts'

const PAGE_PIECES = 1_000
/** The newest pieces stay in the manifest, because merging replaces them most often. */
const UNPAGED_PIECES = 100

/** The fields of a manifest that describe its topic. Each version has them afresh. */
export type ManifestOrigin = Pick<
  RemoteManifest,
  'clusterId' | 'topic' | 'topicId' | 'partition' | 'partitionCount' | 'configs' | 'retention'
>

/** The fields that a version inherits, and that the plans change directly. */
type Inherited = Omit<
  RemoteManifest,
  keyof ManifestOrigin | 'id' | 'writtenAtMs' | 'pages' | 'pieces' | 'dropped'
>

const EMPTY: Inherited = {
  startOffset: 0,
  endOffset: 0,
  epochs: [],
  largestProducerId: -1,
  transactions: [],
  cleanedTo: 0,
  cleaningTo: 0,
  lastHorizonMs: -1,
}

export class ManifestBuilder {
  readonly archive: RemotePartition
  readonly id: string
  readonly fields: { -readonly [Name in keyof Inherited]: Inherited[Name] }
  /** Whether the draft differs from its base enough to become a version. */
  isChanged = false
  readonly #wallMs: () => number
  readonly #base: RemoteManifest | undefined
  readonly #dropped: Pick<Dropped, 'name' | 'takesPieces'>[] = []
  /** The first offsets of the pieces that this draft has written. */
  readonly #written = new Set<number>()
  #spans: (ManifestPage | Piece)[]

  /**
   * `base` is undefined for the first manifest. Its dropped objects are those that still exist. Its id is
   * empty if it is not an object of the archive.
   */
  constructor(archive: RemotePartition, base: RemoteManifest | undefined, id: string, wallMs: () => number) {
    this.archive = archive
    this.id = id
    this.fields = { ...(base ?? EMPTY) }
    this.#wallMs = wallMs
    this.#base = base
    this.#spans = base ? spansOf(base) : []
  }

  /** The pages and pieces, in the order of their offsets. */
  get spans(): readonly (ManifestPage | Piece)[] {
    return this.#spans
  }

  /** Yields the pieces of the base that end after `offset`, and after the draft's start. */
  async *piecesFrom(offset: number): AsyncGenerator<Piece, undefined> {
    if (this.#base) yield* this.archive.piecesFrom(this.#base, Math.max(offset, this.fields.startOffset))
  }

  /** Writes a piece and its index. The caller then passes the result to `append` or `replace`. */
  async put(built: PieceBuilder, aborted: PieceIndex['aborted']): Promise<Piece> {
    const { startOffset, endOffset, bytes, largestTimestamp, blocks, parts } = built
    const index = formatPieceIndex({ blocks, aborted })
    const retainedFromMs = largestTimestamp >= 0 ? largestTimestamp : Math.floor(this.#wallMs())
    const span = { startOffset, endOffset, bytes, largestTimestamp, retainedFromMs }
    const piece = {
      id: this.id,
      ...span,
      oldestPartMs: retainedFromMs,
      indexCrc: crc32c(index, 0, index.length),
    }
    invariant(!this.#written.has(startOffset), `${pieceName(piece)} would be overwritten, and then deleted`)
    this.#written.add(startOffset)
    await this.archive.put(pieceName(piece), parts)
    await this.archive.put(indexName(piece), [index])
    return piece
  }

  append(piece: Piece): void {
    this.#spans.push(piece)
    this.fields.endOffset = piece.endOffset
    this.isChanged = true
  }

  /** Puts adjacent pieces in the place of those that cover exactly the same offsets. */
  async replace(pieces: readonly Piece[]): Promise<void> {
    const { startOffset, endOffset } = joinSpans(pieces)
    await this.#splitPageAt(startOffset)
    await this.#splitPageAt(endOffset)
    const from = this.#spans.findIndex(span => span.startOffset === startOffset)
    const last = this.#spans.findIndex(span => span.endOffset === endOffset)
    invariant(
      from >= 0 && last >= from,
      `no whole pieces cover the offsets from ${startOffset} to ${endOffset}`,
    )
    for (const span of this.#spans.splice(from, last + 1 - from, ...pieces)) this.#drop(span)
  }

  /** Moves the start, and drops the pieces that end there or before. */
  async dropBelow(offset: number): Promise<void> {
    const { fields } = this
    // Readers of the bucket must hear of deleted records, even if no piece can go.
    if (offset > fields.startOffset && this.#spans.length > 0) this.isChanged = true
    fields.startOffset = Math.max(fields.startOffset, offset)
    if (offset > fields.endOffset) fields.transactions = []
    fields.epochs = fields.epochs.filter((_, i, all) => (all[i + 1]?.startOffset ?? Infinity) > offset)
    await this.#splitPageAt(offset)
    for (const span of this.#spans) if (span.endOffset <= offset) this.#drop(span)
    this.#spans = this.#spans.filter(span => span.endOffset > offset)
  }

  /** Writes the new pages and then the manifest. The draft must not be used afterwards. */
  async write(origin: ManifestOrigin): Promise<RemoteManifest> {
    const { pages, pieces } = await this.#writePages()
    const { id, archive } = this
    const base = this.#base
    // The mark goes first, so that no mark is left without its manifest.
    for (const name of base?.id ? [markName(base.id), manifestName(base.id)] : [])
      this.#dropped.push({ name, takesPieces: false })
    const atMs = Math.floor(this.#wallMs())
    const dropped = [...(base?.dropped ?? []), ...this.#dropped.map(one => ({ ...one, atMs, waitedMs: 0 }))]
    const manifest = { ...this.fields, ...origin, id, writtenAtMs: atMs, pages, pieces, dropped }
    const bytes = formatManifest(manifest)
    await archive.put(manifestName(id), [bytes])
    return archive.cache.set(archive.urlOf(manifestName(id)), manifest, bytes.length)
  }

  /** Replaces the page that has offsets on both sides of `offset` with its pieces, if there is one. */
  async #splitPageAt(offset: number): Promise<void> {
    const slot = this.#spans.findIndex(span => span.endOffset > offset)
    const page = this.#spans[slot]
    if (!page || !isPage(page) || page.startOffset >= offset) return
    this.#spans.splice(slot, 1, ...(await this.archive.page(page)))
    this.#dropped.push({ name: pageName(page), takesPieces: false })
  }

  #drop(span: ManifestPage | Piece): void {
    const names = isPage(span) ? [pageName(span)] : [pieceName(span), indexName(span)]
    for (const name of names) this.#dropped.push({ name, takesPieces: isPage(span) })
    this.isChanged = true
  }

  /** Writes pages for all pieces but the newest, and returns these with all pages. */
  async #writePages(): Promise<Pick<RemoteManifest, 'pages' | 'pieces'>> {
    const pages: ManifestPage[] = []
    const pieces: Piece[] = []
    const writePage = async () => {
      const paged = pieces.splice(0, PAGE_PIECES)
      const page = { id: this.id, ...joinSpans(paged), pieceCount: paged.length }
      await this.archive.put(pageName(page), [formatPage(paged)])
      pages.push(page)
    }
    for (const span of this.#spans) {
      if (isPage(span)) {
        while (pieces.length > 0) await writePage()
        pages.push(span)
      } else if (pieces.push(span) >= PAGE_PIECES + UNPAGED_PIECES) await writePage()
    }
    return { pages, pieces }
  }
}
