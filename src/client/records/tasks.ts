/**
 * The work on the contents of records, as tasks for a worker thread. Any producer chooses these contents, and
 * a small batch may take seconds to decompress and decode. So the event loop of a broker never looks into
 * them.
 *
 * A task loads its code when it first runs, because the threads of the schema registry never need it.
 */
import type { Disk } from '../../base/disk.ts'
import type { ThreadTask } from '../../base/thread.ts'
import type { DecodingJob, RecordCodec, RecordTaskOutcome } from './record-codec.ts'

let loading: Promise<typeof import('./work.ts')> | undefined

export function loadWork() {
  loading ??= import('./work.ts')
  return loading
}

export type RecordTask<Job, Output> = ThreadTask<Job & DecodingJob, RecordTaskOutcome<Output>>

function task<Job, Output>(
  name: string,
  pick: (
    work: typeof import('./work.ts'),
  ) => (job: Job, codec: RecordCodec, disk?: Disk) => Output | Promise<Output>,
): RecordTask<Job, Output> {
  return {
    name,
    async run(job, disk) {
      const work = await loadWork()
      return work.withCodec(job, codec => pick(work)(job, codec, disk))
    },
  }
}

export const findTask = task('find-records', ({ findRecords }) => findRecords)
export const skipTask = task('skip-records', ({ skipRecords }) => skipRecords)
export const showTask = task('show-records', ({ showRecords }) => showRecords)
export const copyTask = task('copy-records', ({ copyRecords }) => copyRecords)
export const exportTask = task('export-records', ({ exportRecords }) => exportRecords)
export const importTask = task('import-records', ({ importRecords }) => importRecords)
export const matchTask = task('match-events', ({ matchEvents }) => matchEvents)
export const decodeTask = task('decode-records', ({ decodeRecords }) => decodeRecords)
export const encodeTask = task('encode-payloads', ({ encodePayloads }) => encodePayloads)

export const RECORD_TASKS: readonly ThreadTask<never, unknown>[] = [
  findTask,
  skipTask,
  showTask,
  copyTask,
  exportTask,
  importTask,
  decodeTask,
  encodeTask,
  matchTask,
]
