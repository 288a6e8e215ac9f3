/** One partition's objects in a store in memory, for tests of the plans without a broker. */

import { SchedulingGroup } from '../../../src/base/scheduling/scheduling-group.ts'
import { ZERO_UUID } from '../../../src/protocol/schema.ts'
import type { Piece, RemoteManifest } from '../../../src/tiering/format/manifest.ts'
import { ManifestBuilder } from '../../../src/tiering/format/manifest-builder.ts'
import { newObjectId } from '../../../src/tiering/format/names.ts'
import { PieceBuilder, type PieceIndex } from '../../../src/tiering/format/piece.ts'
import { RemoteMetadataCache, RemotePartition } from '../../../src/tiering/format/remote-partition.ts'
import { readPiece } from '../../../src/tiering/format/rewrite.ts'
import { deleteDropped } from '../../../src/tiering/format/sweep.ts'
import { ManualClock } from './manual-clock.ts'
import { MemoryObjectStore } from './memory-object-store.ts'
import { SeededRandom } from './seeded-random.ts'

const ORIGIN = {
  clusterId: '',
  topic: 't',
  topicId: ZERO_UUID,
  partition: 0,
  partitionCount: 1,
  configs: [],
  retention: [],
}

export class MemoryArchive {
  readonly clock = new ManualClock()
  readonly store = new MemoryObjectStore(this.clock)
  readonly archive = new RemotePartition(this.store, 't/', 0, new RemoteMetadataCache())
  /** A budget whose clock never advances, so that nothing waits for it. */
  readonly turns = new SchedulingGroup(new ManualClock(), 'background')
  manifest: RemoteManifest | undefined
  readonly #random = new SeededRandom(1)
  #version = 0

  /** Makes a version, and deletes at once what it drops. If `edit` rejects, nothing changes. */
  async edit<T>(edit: (draft: ManifestBuilder) => Promise<T>): Promise<T> {
    const base = this.manifest && { ...this.manifest, dropped: [] }
    const id = newObjectId(++this.#version, this.#random)
    const draft = new ManifestBuilder(this.archive, base, id, () => this.clock.wall())
    const result = await edit(draft)
    if (!draft.isChanged) return result
    this.manifest = await draft.write(ORIGIN)
    for (const dropped of this.manifest.dropped) await deleteDropped(this.archive, dropped)
    return result
  }

  /** Appends a piece for each element, in one version. */
  upload(...pieces: { batches: readonly Buffer[]; aborted?: PieceIndex['aborted'] }[]): Promise<void> {
    return this.edit(async draft => {
      for (const { batches, aborted = [] } of pieces) {
        const built = new PieceBuilder(draft.fields.endOffset)
        for (const batch of batches) built.add(batch)
        draft.append(await draft.put(built, aborted))
      }
    })
  }

  async pieces(): Promise<Piece[]> {
    return this.manifest ? Array.fromAsync(this.archive.piecesFrom(this.manifest, 0)) : []
  }

  async read(piece: Piece): Promise<{ bytes: Buffer; aborted: PieceIndex['aborted'] }> {
    const { blocks, aborted } = await readPiece(this.archive, piece, this.turns)
    return { bytes: Buffer.concat(blocks), aborted }
  }
}
