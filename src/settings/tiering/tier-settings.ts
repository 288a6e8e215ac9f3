/** The broker settings that say when records go to the bucket, and when they leave the disk (KIP-405). */
import { LONG_MAX } from '../../storage/log/log-settings.ts'
import { boolean, byteBudget, int, long } from '../setting.ts'

export const tierSettings = {
  'log.local.retention.bytes': long(-2, {
    min: -2,
    dynamic: true,
    mustAgree: true,
    doc:
      'Local size of a tiered partition above which uploaded segments are deleted from disk. -2 means ' +
      'log.retention.bytes, capped at the segment size for a compacted topic.',
  }),
  'log.local.retention.ms': long(-2, {
    min: -2,
    dynamic: true,
    mustAgree: true,
    doc:
      'Age at which uploaded segments of a tiered partition are deleted from disk. -2 means ' +
      'log.retention.ms, capped at the segment roll time for a compacted topic.',
  }),
  'log.remote.copy.lag.bytes': long(-1, {
    min: -1,
    dynamic: true,
    doc:
      'A segment is uploaded once this many bytes have been written after it, or once ' +
      'log.remote.copy.lag.ms has passed. 0 means no delay, and -1 means log.local.retention.bytes.',
  }),
  'log.remote.copy.lag.ms': long(0, {
    min: -1,
    dynamic: true,
    doc:
      'A segment is uploaded once its newest record reaches this age, or once log.remote.copy.lag.bytes ' +
      'have been written after it. 0 means no delay, and -1 means log.local.retention.ms.',
  }),
  'loggerhead.remote.cache.bytes': byteBudget(1 << 30, {
    min: 0,
    doc:
      'Size of the disk cache for records read from the bucket, kept in remote-cache in the first data ' +
      'directory. 0 disables the cache.',
  }),
  'loggerhead.remote.copy.secrets.enable': boolean(false, {
    mustAgree: true,
    doc:
      'Whether snapshots in the remote store also include users with their password hashes, ACLs, ' +
      'subscription secrets and the key-value store.',
  }),
  'loggerhead.remote.delete.delay.ms': long(3_600_000, {
    min: 1,
    mustAgree: true,
    doc:
      'How long an object stays in the bucket after it is deleted, expires or is replaced. Until then, ' +
      'the deletion can be undone.',
  }),
  'loggerhead.remote.piece.bytes': int(32 << 20, {
    min: 1_024,
    max: 256 << 20,
    internal: true,
    doc: 'Target size of each uploaded object. The broker holds up to four such objects in memory.',
  }),
  'loggerhead.remote.read.only': boolean(false, {
    dynamic: true,
    doc:
      'Makes the broker only read from the bucket and keep all other records on its disk. A cluster ' +
      "started from a copy of another's data sets this on all its brokers, and loggerhead remote adopt " +
      'clears it.',
  }),
  'loggerhead.remote.snapshot.interval.ms': long(600_000, {
    min: 0,
    mustAgree: true,
    doc:
      'Interval between snapshots of topics, group offsets and schemas, which a restore requires. 0 ' +
      'disables snapshots.',
  }),
  'loggerhead.remote.upload.interval.ms': long(300_000, {
    min: 0,
    doc: 'Maximum time that a record of a tiered topic waits to be uploaded.',
  }),
  'remote.log.manager.copy.max.bytes.per.second': long(LONG_MAX, {
    min: 1,
    dynamic: true,
    doc: 'Maximum rate at which this broker uploads new records, across all its partitions.',
  }),
  'remote.fetch.max.wait.ms': int(500, {
    min: 1,
    dynamic: true,
    doc:
      'How long a fetch that has no records yet waits for the bucket. The read continues in the ' +
      'background afterwards.',
  }),
  'remote.list.offsets.request.timeout.ms': long(30_000, {
    min: 1,
    dynamic: true,
    doc: 'Time limit for a ListOffsets lookup in a tiered partition, unless the request specifies its own.',
  }),
  'remote.log.manager.fetch.max.bytes.per.second': long(LONG_MAX, {
    min: 1,
    dynamic: true,
    doc: 'Maximum rate at which this broker reads from the bucket for consumers.',
  }),
  'remote.log.manager.task.interval.ms': long(5_000, {
    min: 1,
    kafka: 30_000,
    doc: 'Interval between upload and retention checks for each tiered partition.',
  }),
}
