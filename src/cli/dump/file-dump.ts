/**
 * Prints any file of a data folder or of an object store. The file's name determines its format,
 * and the module of that format prints it.
 */

import { basename } from 'node:path'
import { type Disk, readWhole } from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import { describePositions } from '../../cluster/membership/rollback-detector.ts'
import { describeTree } from '../../storage/btree/describe.ts'
import { describeCheckpoint } from '../../storage/directory/checkpoint.ts'
import { describeScrubProgress } from '../../storage/directory/scrub-progress.ts'
import { describeJournal } from '../../storage/journal/journal-recovery.ts'
import { describeBase } from '../../storage/log/base-file.ts'
import { describeOffsetCheckpoint } from '../../storage/log/checkpoint-file.ts'
import { describeGuard } from '../../storage/log/guard.ts'
import { describeKeyFile } from '../../storage/log/keys/key-file.ts'
import { describeLeaderEpochs } from '../../storage/log/leader-epochs.ts'
import { describeOffsetIndex } from '../../storage/log/offset-index.ts'
import { describePartitionMetadata } from '../../storage/log/partition-metadata.ts'
import { describeAbortedTransactions } from '../../storage/log/producers/aborted-transactions.ts'
import { describeProducerSnapshot } from '../../storage/log/producers/producer-snapshot.ts'
import { describeTimeIndex } from '../../storage/log/time-index.ts'
import { describeManifest } from '../../storage/lsm/manifest.ts'
import { describeTable } from '../../storage/lsm/table/describe-table.ts'
import { describeValues } from '../../storage/lsm/values/value-format.ts'
import { openSealedFile } from '../../storage/sealed-file.ts'
import { describeWalCheckpoint } from '../../storage/wal/checkpoint.ts'
import { describeSegmentIndex } from '../../storage/wal/segment-index.ts'
import { describeWal } from '../../storage/wal/wal-entry.ts'
import { UsageError } from '../failure.ts'
import { describeLog } from './log-dump.ts'
import { describePage, describePieceIndex, describeRemoteManifest } from './remote-dump.ts'

type Describe = (bytes: Buffer, file: string) => Iterable<DumpLine>

/**
 * The format for each kind of file name. Suffixes such as `.deleted` are removed before a name is compared.
 */
const formats: readonly (readonly [name: RegExp, describe: Describe])[] = [
  [/^\d{20}\.index$/, describeOffsetIndex],
  [/^\d{20}\.timeindex$/, describeTimeIndex],
  [/^\d{20}\.txnindex$/, describeAbortedTransactions],
  [/^\d{20}\.snapshot$/, describeProducerSnapshot],
  [/^\d{20}\.guard$/, describeGuard],
  [/^\d{20}\.keys$/, describeKeyFile],
  [/^base$/, describeBase],
  [/^leader-epoch-checkpoint$/, describeLeaderEpochs],
  [/^partition\.metadata$/, describePartitionMetadata],
  [/^\d{20}\.wal$/, describeWal],
  [/^\d{20}\.windex$/, describeSegmentIndex],
  [/^\d{20}\.checkpoint$/, describeWalCheckpoint],
  [/^\d{20}\.table$/, describeTable],
  [/^\d{20}\.values$/, describeValues],
  [/^peer-positions$/, describePositions],
  [/^manifest$/, describeManifest],
  [/^manifest-\d+-\w+$/, describeRemoteManifest],
  [/^page-\d{20}\./, describePage],
  [/^\d{20}\.\d+-\w+\.index$/, describePieceIndex],
  [/^tree\.btree$/, describeTree],
  [/^\d{8}\.journal$/, describeJournal],
  [/^loggerhead-checkpoint$/, describeCheckpoint],
  [/^scrub-progress$/, describeScrubProgress],
  [/-checkpoint$/, describeOffsetCheckpoint],
  [/^backup-(?:cut|manifest|status)$/, describeSealedJson],
  [/^(encodings|erasure)$/, describeSealedJson],
  [/^\d{8}T\d{6}Z\.[\w-]{22}\.\d+-[0-9a-f]+$/, describeSealedJson], // a snapshot of a cluster
  [/\.properties$|^(?:restore-incomplete|restored-from|backup-incomplete)$/, describeText],
]

/**
 * Yields the contents of a file line by line. For a log there is one line for each batch. If `records` is
 * true, the records of a batch follow its line.
 */
export async function* describeFile(
  disk: Disk,
  path: string,
  options: { records: boolean },
): AsyncGenerator<DumpLine> {
  const name = basename(path).replace(/\.(cleaned|swap|deleted)$/, '')
  if (/^\d{20}(?:\.\d+-\w+)?\.log$/.test(name)) return yield* describeLog(disk, path, options)
  const [, describe] = formats.find(([pattern]) => pattern.test(name)) ?? []
  if (!describe) throw new UsageError(`${path}: not a recognized file name in a data directory`)
  yield* describe(await readWhole(disk, path), path)
}

/** JSON describes itself, so any magic and version will do. */
function* describeSealedJson(bytes: Buffer, file: string): Iterable<DumpLine> {
  const { body } = openSealedFile(bytes.toString('latin1', 0, 4), Infinity, bytes, file)
  for (const text of body.toString().split('\n').filter(Boolean))
    yield dumpLine('line', { value: JSON.parse(text) }, text)
}

function* describeText(bytes: Buffer): Iterable<DumpLine> {
  for (const text of bytes.toString('utf8').trimEnd().split('\n')) yield dumpLine('line', { text }, text)
}
