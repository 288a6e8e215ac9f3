/**
 * Finds records by their timestamps in the bucket. Pages, pieces and blocks all know their largest timestamp,
 * so a search descends only into those that can have the record, and reads a single block as a rule.
 */
import {
  isAhead,
  type RecordSource,
  scanLargest,
  searchFrom,
  type TimestampedOffset,
} from '../../storage/log/timestamp-search.ts'
import type { RemoteHistory } from './chunks.ts'
import { isPage, type ManifestPage, type Piece, spansOf } from './manifest.ts'

export interface RemoteSearch {
  readonly history: RemoteHistory
  readonly records: RecordSource
  /** Records at or after this offset are ignored. */
  readonly limit: number
  /** Runs a request for a manifest, a page or an index. */
  request<T>(run: () => Promise<T>): Promise<T>
}

type Found = TimestampedOffset | undefined
type BlockSpan = Pick<Piece, 'startOffset' | 'endOffset' | 'largestTimestamp'>
type Node = ManifestPage | Piece | BlockSpan

/** Returns the first record that has this timestamp or a later one. */
export async function findRemoteAt(
  search: RemoteSearch,
  timestamp: number,
  parent?: ManifestPage | Piece,
): Promise<Found> {
  for (const node of await childrenOf(search, parent)) {
    if (node.largestTimestamp < timestamp) continue
    const end = Math.min(node.endOffset, search.limit)
    const found = await ('id' in node
      ? findRemoteAt(search, timestamp, node)
      : searchFrom(search.records, node.startOffset, end, time => time >= timestamp))
    if (found) return found
  }
  return undefined
}

/**
 * Returns the first record with the largest timestamp, or `best` if none is ahead of it. The record that gave
 * a span its timestamp may be deleted, so the search goes on while another span can beat what it has found.
 */
export async function findRemoteLargest(
  search: RemoteSearch,
  best: Found,
  parent?: ManifestPage | Piece,
): Promise<Found> {
  const nodes = await childrenOf(search, parent)
  for (const node of nodes.sort((a, b) => b.largestTimestamp - a.largestTimestamp)) {
    const bound = { offset: node.startOffset, timestamp: node.largestTimestamp, leaderEpoch: -1 }
    if (bound.timestamp < 0 || (best && !isAhead(bound, best))) break
    const found = await ('id' in node
      ? findRemoteLargest(search, best, node)
      : scanLargest(search.records, node.startOffset, Math.min(node.endOffset, search.limit)))
    if (found && (!best || isAhead(found, best))) best = found
  }
  return best
}

/** Returns the parts of a page, a piece or else the manifest, as far as they are only in the bucket. */
async function childrenOf(
  { history, records, request }: RemoteSearch,
  parent?: ManifestPage | Piece,
): Promise<Node[]> {
  const { archive } = history
  const children = await request(async (): Promise<readonly Node[]> => {
    if (!parent) return spansOf(await archive.manifest(history.manifest))
    if (isPage(parent)) return archive.page(parent)
    const { blocks } = await archive.index(parent)
    return blocks.map((block, i) => ({
      ...block,
      startOffset: blocks[i - 1]?.endOffset ?? parent.startOffset,
    }))
  })
  return children.filter(one => one.endOffset > records.startOffset && one.startOffset < history.endOffset)
}
