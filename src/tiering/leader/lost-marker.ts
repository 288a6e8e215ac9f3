/**
 * Ends a transaction whose records a lost cluster has uploaded, but not its marker. Without its abort marker,
 * a consumer would also drop the producer's later transactions.
 */
import { buildEndTransactionMarker } from '../../protocol/record-control.ts'
import type { RemoteManifest } from '../format/manifest.ts'

/** Builds the marker. A partition fences producers and coordinators whose epochs are below the given ones. */
export function buildLostMarker(
  { producerId, isAborted }: RemoteManifest['transactions'][number],
  { producerEpoch = 0, coordinatorEpoch = 0 },
  wallMs: number,
): Buffer {
  const end = { producerId, producerEpoch, coordinatorEpoch, isCommit: !isAborted, hasNewEpoch: false }
  return buildEndTransactionMarker(end, wallMs)
}
