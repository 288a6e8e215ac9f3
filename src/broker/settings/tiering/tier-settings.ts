/** The broker settings that say when records go to the bucket, and when they leave the disk (KIP-405). */
import { int, long } from '../setting.ts'

export const tierSettings = {
  'log.local.retention.bytes': long(-2, {
    min: -2,
    dynamic: true,
    doc: 'Size of a tiered partition on the disk, above which uploaded segments are deleted there. −2 means log.retention.bytes.',
  }),
  'log.local.retention.ms': long(-2, {
    min: -2,
    dynamic: true,
    doc: 'Age at which the uploaded segments of a tiered partition are deleted from the disk. −2 means log.retention.ms.',
  }),
  'loggerhead.remote.delete.delay.ms': long(3_600_000, {
    min: 1,
    doc: 'Time for which an object stays in the bucket after its records have expired or were replaced, for those who still read it.',
  }),
  'loggerhead.remote.piece.bytes': int(32 << 20, {
    min: 1_024,
    max: 256 << 20,
    doc: 'Size at which records leave for the bucket as one object. The broker holds up to four such objects in memory.',
  }),
  'loggerhead.remote.upload.interval.ms': long(300_000, {
    min: 0,
    doc: 'Longest time for which a record of a tiered topic waits for its upload.',
  }),
  'remote.log.manager.task.interval.ms': long(5_000, {
    min: 1,
    kafka: 30_000,
    doc: 'Time between two checks of each tiered partition for uploads and retention.',
  }),
}
