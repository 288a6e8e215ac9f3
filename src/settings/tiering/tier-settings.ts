/** The broker settings that say when records go to the bucket, and when they leave the disk (KIP-405). */
import { LONG_MAX } from '../../storage/log/log-settings.ts'
import { boolean, int, long } from '../setting.ts'

export const tierSettings = {
  'log.local.retention.bytes': long(-2, {
    min: -2,
    dynamic: true,
    mustAgree: true,
    doc: 'Size of a tiered partition on the disk, above which uploaded segments are deleted there. −2 means log.retention.bytes, and for a compacted topic at most the size of a segment.',
  }),
  'log.local.retention.ms': long(-2, {
    min: -2,
    dynamic: true,
    mustAgree: true,
    doc: 'Age at which the uploaded segments of a tiered partition are deleted from the disk. −2 means log.retention.ms, and for a compacted topic at most the time of a segment.',
  }),
  'log.remote.copy.lag.bytes': long(-1, {
    min: -1,
    dynamic: true,
    doc: 'A segment is uploaded when this many bytes follow it, or when log.remote.copy.lag.ms has passed. 0 means no wait, and −1 means log.local.retention.bytes.',
  }),
  'log.remote.copy.lag.ms': long(0, {
    min: -1,
    dynamic: true,
    doc: 'A segment is uploaded when its newest record has this age, or when log.remote.copy.lag.bytes follow it. 0 means no wait, and −1 means log.local.retention.ms.',
  }),
  'loggerhead.remote.cache.bytes': long(1 << 30, {
    min: 0,
    doc: 'Size of the folder remote-cache in the first log directory, which keeps records that were read from the bucket. 0 means no folder.',
  }),
  'loggerhead.remote.copy.secrets.enable': boolean(false, {
    mustAgree: true,
    doc: 'Whether the snapshots in the store also have the users with their hashed passwords, the access rules, the secrets of subscriptions and the key-value store.',
  }),
  'loggerhead.remote.delete.delay.ms': long(3_600_000, {
    min: 1,
    mustAgree: true,
    doc: 'Time for which an object stays in the bucket after it was deleted, has expired or was replaced. The deletion can be undone until then.',
  }),
  'loggerhead.remote.piece.bytes': int(32 << 20, {
    min: 1_024,
    max: 256 << 20,
    internal: true,
    doc: 'Size at which records leave for the bucket as one object. The broker holds up to four such objects in memory.',
  }),
  'loggerhead.remote.read.only': boolean(false, {
    dynamic: true,
    doc: 'Whether the broker only reads the bucket, and keeps all other records on its disk. A cluster that starts on a copy sets this for all its brokers, and loggerhead remote adopt removes it.',
  }),
  'loggerhead.remote.snapshot.interval.ms': long(600_000, {
    min: 0,
    mustAgree: true,
    doc: 'Time between two snapshots of the topics, group offsets and schemas, which a restore needs. 0 means no snapshots.',
  }),
  'loggerhead.remote.upload.interval.ms': long(300_000, {
    min: 0,
    doc: 'Longest time for which a record of a tiered topic waits for its upload.',
  }),
  'remote.log.manager.copy.max.bytes.per.second': long(LONG_MAX, {
    min: 1,
    dynamic: true,
    doc: 'Bytes a second of new records that this broker uploads, for all its partitions together.',
  }),
  'remote.fetch.max.wait.ms': int(500, {
    min: 1,
    dynamic: true,
    doc: 'Time for which a fetch without records waits for the bucket. The read from the bucket goes on afterwards.',
  }),
  'remote.list.offsets.request.timeout.ms': long(30_000, {
    min: 1,
    dynamic: true,
    doc: 'Time for which ListOffsets searches a tiered partition, unless the request has its own limit.',
  }),
  'remote.log.manager.fetch.max.bytes.per.second': long(LONG_MAX, {
    min: 1,
    dynamic: true,
    doc: 'Rate at which this broker reads records from the bucket for consumers.',
  }),
  'remote.log.manager.task.interval.ms': long(5_000, {
    min: 1,
    kafka: 30_000,
    doc: 'Time between two checks of each tiered partition for uploads and retention.',
  }),
}
