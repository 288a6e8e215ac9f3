/** Reads the limits for decompressing record batches from the settings. */
import type { DecompressionLimits } from '../protocol/compression.ts'

export function decompressionLimitsOf(settings: {
  value(name: 'loggerhead.decompressed.batch.max.bytes' | 'loggerhead.decompressed.batch.max.ratio'): number
}): DecompressionLimits {
  return {
    outputBytesMax: settings.value('loggerhead.decompressed.batch.max.bytes'),
    ratioMax: settings.value('loggerhead.decompressed.batch.max.ratio'),
  }
}
