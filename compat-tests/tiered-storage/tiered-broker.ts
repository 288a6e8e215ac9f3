/** Starts Loggerhead or Apache Kafka with tiered storage in a folder, and with rounds that follow quickly. */
import { mkdir, mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type BrokerKind, type BrokerProcess, startBroker } from '../../test/support/harness/broker.ts'
import { kafkaVersion } from '../../test/support/harness/kafka-jars.ts'
import { localTieredStorage } from './local-tiered-storage.ts'

export interface TieredBroker extends BrokerProcess {
  /** The folder that stands in for a bucket. */
  readonly bucket: string
}

export async function startTieredBroker(kind: BrokerKind): Promise<TieredBroker> {
  const folder = await mkdtemp(join(tmpdir(), `loggerhead-compat-tiered-${kind}-`))
  const bucket = join(folder, 'bucket')
  await mkdir(bucket)
  const own =
    kind === 'kafka'
      ? await localTieredStorage(kafkaVersion, bucket)
      : {
          'remote.log.storage.system.enable': 'true',
          'remote.log.manager.task.interval.ms': '100',
          'loggerhead.remote.url': pathToFileURL(bucket).href,
          // Apache Kafka never uploads from the active segment, however old its records are.
          'loggerhead.remote.upload.interval.ms': `${Number.MAX_SAFE_INTEGER}`,
          'loggerhead.remote.delete.delay.ms': '100',
          'loggerhead.retention.initial.delay.ms': '0',
        }
  const settings = {
    ...own,
    'log.retention.check.interval.ms': '100',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
  }
  return Object.assign(await startBroker(kind, { folder, settings }), { bucket })
}
