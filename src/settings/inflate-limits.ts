/** Reads the limits for decompressing record batches from the settings. */
import type { InflateLimits } from '../protocol/compression.ts'

export function inflateLimitsOf(settings: {
  value(name: 'loggerhead.decompressed.batch.bytes' | 'loggerhead.decompressed.batch.ratio'): number
}): InflateLimits {
  return {
    outputBytesMax: settings.value('loggerhead.decompressed.batch.bytes'),
    ratioMax: settings.value('loggerhead.decompressed.batch.ratio'),
  }
}
