/**
 * Says which region owns which keys. Pure. The root stores the map, and each broker routes by its replica of
 * the root. That may be stale: a region refuses keys that it does not own.
 *
 * Invariants: the spans cover all keys without overlap, a region has one span, and the root has the first.
 */
import { partitionPoint } from '../../base/collections/sorted-set.ts'
import { decodeStored, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { compareKeys } from '../../storage/engine/key-order.ts'
import type { KvSpan } from '../mvcc/keys.ts'
import { ALL_KEYS, intersect } from '../mvcc/spans.ts'
import { StoredRegionMap } from './shard-messages.ts'

export const ROOT_REGION = 0

/** Some keys of one region. */
export interface RegionPiece {
  readonly region: number
  readonly span: KvSpan
}

export class RegionMap {
  /** The regions with all their keys, in the order of the keys. */
  readonly pieces: readonly RegionPiece[]

  private constructor(starts: readonly { readonly from: Buffer; readonly id: number }[]) {
    this.pieces = starts.map(({ from, id }, at) => {
      const to = starts[at + 1]?.from
      return { region: id, span: to ? { from, to } : { from } }
    })
  }

  /** Without a stored map, the root has all keys. */
  static decode(stored: Buffer | undefined): RegionMap {
    return new RegionMap(
      stored ? decodeStored(StoredRegionMap, stored).regions : [{ ...ALL_KEYS, id: ROOT_REGION }],
    )
  }

  encode(): Buffer {
    const regions = this.pieces.map(({ region, span }) => ({ from: span.from, id: region }))
    return encodeMessage(StoredRegionMap, { regions })
  }

  ownerOf(key: Buffer): RegionPiece {
    return this.pieces[this.#indexOf(key)]!
  }

  /** Returns the regions that have keys of a span, each with all its keys. */
  ownersOf({ from, to }: KvSpan): readonly RegionPiece[] {
    const end = to ? partitionPoint(this.pieces, ({ span }) => compareKeys(span.from, to) < 0) : undefined
    return this.pieces.slice(this.#indexOf(from), end)
  }

  /** Cuts a span at the boundaries of the regions. */
  cut(wanted: KvSpan): RegionPiece[] {
    return this.ownersOf(wanted).flatMap(({ region, span }) => {
      const shared = intersect(span, wanted)
      return shared ? { region, span: shared } : []
    })
  }

  /** Returns the map in which a region has got the last keys of another one, or all of them. */
  withOwner({ from }: KvSpan, region: number): RegionMap {
    const starts = this.pieces.map(({ region: id, span }) => ({ from: span.from, id }))
    const before = starts.filter(one => compareKeys(one.from, from) < 0)
    const after = starts.filter(one => compareKeys(one.from, from) > 0)
    return new RegionMap([
      ...before,
      ...(before.at(-1)!.id === region ? [] : [{ from, id: region }]),
      ...after,
    ])
  }

  #indexOf(key: Buffer): number {
    return partitionPoint(this.pieces, ({ span }) => compareKeys(span.from, key) <= 0) - 1
  }
}
