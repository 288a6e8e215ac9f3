/** Derives the tier record that names a manifest. Pure. */
import { joinSpans, type Manifest, spansOf } from '../../storage/remote/manifest.ts'
import type { TierRecord } from '../metadata/tier-table.ts'

export function recordOf(manifest: Manifest, version: number): TierRecord {
  const { id, startOffset, endOffset, epochs } = manifest
  const { bytes, largestTimestamp, retainedFromMs } = joinSpans(spansOf(manifest))
  const epoch = epochs.at(-1)?.epoch ?? -1
  return { version, manifest: id, startOffset, endOffset, epoch, bytes, largestTimestamp, retainedFromMs }
}
