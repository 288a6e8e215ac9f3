import type { PartitionRules } from '../../../src/cluster/partitions/partition.ts'

/** Rules that accept every valid batch unchanged. */
export const PLAIN_RULES: PartitionRules = {
  batchBytesMax: 1 << 20,
  decompressedRecordBytesMax: Number.POSITIVE_INFINITY,
  requireKeys: false,
  timestampBeforeMaxMs: Number.POSITIVE_INFINITY,
  timestampAfterMaxMs: Number.POSITIVE_INFINITY,
  stampsAppendTime: false,
  codec: undefined,
  compressionLevel: undefined,
  minInsyncReplicas: 1,
}
