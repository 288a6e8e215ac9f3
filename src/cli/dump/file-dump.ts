/**
 * Prints any file of a data folder or of an object store as text. The file's name determines its format,
 * and the module of that format prints it.
 */
import { basename } from 'node:path'
import { type Disk, readWhole } from '../../base/disk.ts'
import { UsageError } from '../failure.ts'

type Describe = (bytes: Buffer, file: string) => Iterable<string>

/**
 * The format for each kind of file name. Suffixes such as `.deleted` are removed before a name is compared.
 */
const formats: readonly { name: RegExp; describe: () => Promise<Describe> }[] = [
  format(
    /^\d{20}\.index$/,
    async () => (await import('../../storage/log/offset-index.ts')).describeOffsetIndex,
  ),
  format(
    /^\d{20}\.timeindex$/,
    async () => (await import('../../storage/log/time-index.ts')).describeTimeIndex,
  ),
  format(
    /^\d{20}\.txnindex$/,
    async () =>
      (await import('../../storage/log/producers/aborted-transactions.ts')).describeAbortedTransactions,
  ),
  format(
    /^\d{20}\.snapshot$/,
    async () => (await import('../../storage/log/producers/producer-snapshot.ts')).describeProducerSnapshot,
  ),
  format(/^\d{20}\.guard$/, async () => (await import('../../storage/log/guard.ts')).describeGuard),
  format(/^\d{20}\.keys$/, async () => (await import('../../storage/log/keys/key-file.ts')).describeKeyFile),
  format(/^base$/, async () => (await import('../../storage/log/base-file.ts')).describeBase),
  format(
    /^leader-epoch-checkpoint$/,
    async () => (await import('../../storage/log/leader-epochs.ts')).describeLeaderEpochs,
  ),
  format(
    /^partition\.metadata$/,
    async () => (await import('../../storage/log/partition-metadata.ts')).describePartitionMetadata,
  ),
  format(/^\d{20}\.wal$/, async () => (await import('../../storage/wal/wal-entry.ts')).describeWal),
  format(
    /^\d{20}\.windex$/,
    async () => (await import('../../storage/wal/segment-index.ts')).describeSegmentIndex,
  ),
  format(
    /^\d{20}\.checkpoint$/,
    async () => (await import('../../storage/wal/checkpoint.ts')).describeWalCheckpoint,
  ),
  format(
    /^\d{20}\.table$/,
    async () => (await import('../../storage/lsm/table/describe-table.ts')).describeTable,
  ),
  format(
    /^\d{20}\.values$/,
    async () => (await import('../../storage/lsm/values/value-format.ts')).describeValues,
  ),
  format(
    /^peer-positions$/,
    async () => (await import('../../cluster/membership/rollback-detector.ts')).describePositions,
  ),
  format(/^manifest$/, async () => (await import('../../storage/lsm/manifest.ts')).describeManifest),
  format(/^manifest-\d+-\w+$/, async () => (await import('./remote-dump.ts')).describeRemoteManifest),
  format(/^page-\d{20}\./, async () => (await import('./remote-dump.ts')).describePage),
  format(/^\d{20}\.\d+-\w+\.index$/, async () => (await import('./remote-dump.ts')).describePieceIndex),
  format(/^tree\.btree$/, async () => (await import('../../storage/btree/describe.ts')).describeTree),
  format(
    /^\d{8}\.journal$/,
    async () => (await import('../../storage/journal/journal-recovery.ts')).describeJournal,
  ),
  format(
    /^loggerhead-checkpoint$/,
    async () => (await import('../../storage/directory/checkpoint.ts')).describeCheckpoint,
  ),
  format(
    /^scrub-progress$/,
    async () => (await import('../../storage/directory/scrub-progress.ts')).describeScrubProgress,
  ),
  format(
    /-checkpoint$/,
    async () => (await import('../../storage/log/checkpoint-file.ts')).describeOffsetCheckpoint,
  ),
  format(/\.properties$/, async () => describeText),
]

/**
 * Yields the contents of a file as lines of text. For a log there is one line for each batch. If `records` is
 * true, the records of a batch follow its line.
 */
export async function* describeFile(
  disk: Disk,
  path: string,
  options: { records: boolean },
): AsyncGenerator<string> {
  const name = basename(path).replace(/\.(cleaned|swap|deleted)$/, '')
  if (/^\d{20}(?:\.\d+-\w+)?\.log$/.test(name)) {
    const { describeLog } = await import('./log-dump.ts')
    yield* describeLog(disk, path, options)
    return
  }
  const known = formats.find(({ name: pattern }) => pattern.test(name))
  if (!known) throw new UsageError(`${path}: not the name of a file in a data folder`)
  const describe = await known.describe()
  yield* describe(await readWhole(disk, path), path)
}

function* describeText(bytes: Buffer): Iterable<string> {
  yield* bytes.toString('utf8').trimEnd().split('\n')
}

function format(name: RegExp, describe: () => Promise<Describe>) {
  return { name, describe }
}
