/**
 * Provides `LocalTieredStorage`, the plugin with which Apache Kafka keeps segments in a folder. It is part of
 * the test fixtures of `kafka-storage`, which Maven downloads once into the user's cache folder.
 */
import { join } from 'node:path'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'

/** Returns the settings with which a single node of this version of Apache Kafka tiers into a folder. */
export async function localTieredStorage(version: string, folder: string): Promise<Record<string, string>> {
  const jars = join(cacheFolder, `kafka-storage-fixtures-${version}`)
  await ensureCached(jars, partial => {
    const artifact = `org.apache.kafka:kafka-storage:${version}:jar:test-fixtures`
    const options = [`-Dartifact=${artifact}`, `-DoutputDirectory=${partial}`]
    return runOrThrow('mvn', ['-q', '-B', 'dependency:copy', ...options], { timeoutMs: 600_000 })
  })
  return {
    'remote.log.storage.system.enable': 'true',
    'remote.log.storage.manager.class.name': 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage',
    'remote.log.storage.manager.class.path': join(jars, '*'),
    'remote.log.metadata.manager.listener.name': 'PLAINTEXT',
    'rlmm.config.remote.log.metadata.topic.replication.factor': '1',
    'rlmm.config.remote.log.metadata.topic.min.isr': '1',
    'rlmm.config.remote.log.metadata.topic.num.partitions': '1',
    'rsm.config.dir': folder,
    // By default, Apache Kafka waits for 30 s before its first round, and between its rounds.
    'log.initial.task.delay.ms': '0',
    'remote.log.manager.task.interval.ms': '100',
  }
}
