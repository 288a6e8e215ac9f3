/**
 * Registers the metrics of the storage engines that hold groups and offsets, with one series for each log
 * directory. To get the write amplification of an engine, divide the bytes written to its files by the bytes
 * of data written to the engine.
 */
import type { MetricField, Metrics } from '../../base/metrics.ts'
import type { EngineStats } from '../../storage/engine.ts'
import type { StateEngines } from '../groups/state-engines.ts'

export function registerEngineMetrics(metrics: Metrics, engines: StateEngines): void {
  const ofEach = (field: MetricField<EngineStats>) => () =>
    Array.from(engines.stats(), ({ root, stats }) => ({ labels: { directory: root }, value: stats[field] }))
  metrics.gauge(
    'loggerhead_engine_memory_bytes',
    'Memory used by the caches and buffers of the storage engine for groups and offsets.',
    ofEach('memoryBytes'),
  )
  metrics.gauge(
    'loggerhead_engine_disk_bytes',
    'Size on disk of the storage engine for groups and offsets.',
    ofEach('diskBytes'),
  )
  metrics.counter(
    'loggerhead_engine_data_bytes_total',
    'Bytes of keys and values written to the offsets engine.',
    ofEach('writtenBytes'),
  )
  metrics.counter(
    'loggerhead_engine_disk_written_bytes_total',
    'Bytes that the offsets engine has written to disk.',
    ofEach('diskWrittenBytes'),
  )
  metrics.counter(
    'loggerhead_engine_reads_total',
    'Lookups in the offsets engine, plus entries returned by scans.',
    ofEach('reads'),
  )
  metrics.counter(
    'loggerhead_engine_disk_reads_total',
    'Disk reads by the offsets engine.',
    ofEach('diskReads'),
  )
  metrics.counter(
    'loggerhead_engine_cache_total',
    "Block or page lookups in the offsets engine's cache, by result.",
    () =>
      Array.from(engines.stats(), ({ root: directory, stats }) => [
        { labels: { directory, result: 'hit' }, value: stats.cacheHits },
        { labels: { directory, result: 'miss' }, value: stats.cacheMisses },
      ]).flat(),
  )
  metrics.counter(
    'loggerhead_engine_cache_evictions_total',
    "Blocks or pages evicted from the offsets engine's cache.",
    ofEach('cacheEvictions'),
  )
  metrics.counter(
    'loggerhead_engine_write_backs_total',
    'Dirty pages written back to disk by the offsets engine. Always 0 for the LSM tree.',
    ofEach('writeBacks'),
  )
}
