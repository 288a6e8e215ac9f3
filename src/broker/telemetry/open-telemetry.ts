/** Creates the receiver of the clients' metrics from the broker's settings. */
import type { World } from '../../base/world.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Config } from '../../settings/load.ts'
import { ClientTelemetry } from './client-telemetry.ts'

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
      outputBytesMax: config.value('loggerhead.telemetry.decompressed.bytes'),
      ratioMax: config.value('loggerhead.decompressed.batch.ratio'),
      setting: 'loggerhead.telemetry.decompressed.bytes',
    },
    seriesMax: config.value('loggerhead.telemetry.series.max'),
  })
}
