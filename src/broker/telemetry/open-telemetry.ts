/** Creates the receiver of the clients' metrics from the broker's settings. */
import type { World } from '../../base/world.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Config } from '../../settings/load.ts'
import { ClientTelemetry } from './client-telemetry.ts'

/** The metrics of one push may be this many times `telemetry.max.bytes` after decompression. */
const EXPANSION_MAX = 4

export function openTelemetry(
  { config, clock, random }: World & { config: Config },
  { metadata }: Cluster,
): ClientTelemetry {
  return new ClientTelemetry({
    clock,
    random,
    metadata,
    telemetryBytesMax: () => config.value('telemetry.max.bytes'),
    decompressionLimits: {
      outputBytesMax: EXPANSION_MAX * config.value('telemetry.max.bytes'),
      ratioMax: config.value('loggerhead.decompressed.batch.max.ratio'),
      setting: 'telemetry.max.bytes',
    },
    seriesMax: config.value('loggerhead.telemetry.series.max'),
  })
}
