/**
 * Registers the metrics of the process. They have the names that the Prometheus client for Node uses. Some
 * are also registered under the names that dashboards for Kafka expect.
 *
 * All values are read once per scrape. A value that is a share of time, such as the idle time of the event
 * loop, covers the time since the previous scrape.
 */
import type { HostProcess, ProcessUsage } from '../../base/host-process.ts'
import type { MetricField, MetricReader, Metrics } from '../../base/metrics.ts'

/** Returns the reader of a value. It has no sample if the operating system does not report the value. */
type Read = (field: MetricField<ProcessUsage>) => MetricReader

export function registerProcessMetrics(metrics: Metrics, host: HostProcess): void {
  let usage: ProcessUsage | undefined
  let idleShare = 1
  metrics.beforeReading(() => {
    const before = usage
    usage = host.usage()
    idleShare = idleShareBetween(before, usage)
  })
  const read: Read = field => () => usage?.[field] ?? []
  registerProcess(metrics, read, () => (usage ? usage.userSeconds + usage.systemSeconds : 0))
  registerNode(metrics, read, () => idleShare)
  const delay = (kind: 'mean' | 'p99' | 'max', help: string) =>
    metrics.gauge(`nodejs_eventloop_lag_${kind}_seconds`, help, () => usage?.loopDelay[`${kind}Seconds`] ?? 0)
  delay('mean', 'Mean event loop delay since the previous scrape.')
  delay('p99', '99th percentile of the event loop delay since the previous scrape.')
  delay('max', 'Maximum event loop delay since the previous scrape.')
  metrics.gauge('nodejs_version_info', 'Version of Node. The value is always 1.', () =>
    usage ? [{ labels: { version: usage.nodeVersion }, value: 1 }] : [],
  )
  registerKafkaNames(metrics, read, () => idleShare)
}

function registerProcess(metrics: Metrics, read: Read, cpuSeconds: () => number): void {
  metrics.counter('process_cpu_user_seconds_total', 'CPU time spent in user mode.', read('userSeconds'))
  metrics.counter('process_cpu_system_seconds_total', 'CPU time spent in system mode.', read('systemSeconds'))
  metrics.counter('process_cpu_seconds_total', 'Total CPU time.', cpuSeconds)
  metrics.gauge(
    'process_start_time_seconds',
    'Start time of the process, as a Unix timestamp.',
    read('startedAtSeconds'),
  )
  metrics.gauge('process_resident_memory_bytes', 'Resident memory of the process.', read('residentBytes'))
  metrics.gauge('process_open_fds', 'Open file descriptors.', read('openFiles'))
  metrics.gauge(
    'process_max_fds',
    'Maximum number of file descriptors that the process can open.',
    read('openFilesMax'),
  )
}

function registerNode(metrics: Metrics, read: Read, idleShare: () => number): void {
  metrics.gauge('nodejs_heap_size_used_bytes', 'V8 heap in use.', read('heapUsedBytes'))
  metrics.gauge('nodejs_heap_size_total_bytes', 'Size of the V8 heap.', read('heapTotalBytes'))
  metrics.gauge('nodejs_external_memory_bytes', 'Memory of buffers outside the heap.', read('externalBytes'))
  metrics.gauge(
    'nodejs_eventloop_utilization',
    'Fraction of time that the event loop is busy.',
    () => 1 - idleShare(),
  )
}

function registerKafkaNames(metrics: Metrics, read: Read, idleShare: () => number): void {
  metrics.gauge(
    'kafka_server_kafkaserver_linux_disk_read_bytes',
    'Bytes read from disk by the process.',
    read('diskReadBytes'),
  )
  metrics.gauge(
    'kafka_server_kafkaserver_linux_disk_write_bytes',
    'Bytes written to disk by the process.',
    read('diskWrittenBytes'),
  )
  const help =
    'Fraction of time that the event loop is idle. It does the work of both network and request threads.'
  metrics.gauge('kafka_network_socketserver_networkprocessoravgidle_percent', help, idleShare)
  metrics.gauge('kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent', help, idleShare)
}

function idleShareBetween(before: ProcessUsage | undefined, now: ProcessUsage): number {
  const idleMs = now.loopIdleMs - (before?.loopIdleMs ?? 0)
  const activeMs = now.loopActiveMs - (before?.loopActiveMs ?? 0)
  return idleMs + activeMs > 0 ? idleMs / (idleMs + activeMs) : 1
}
