/** Defects of tiered storage. */
import type { Mutant } from './mutant.ts'

export const tierMutants: readonly Mutant[] = [
  {
    breaks: 'one broker deletes records by a retention that the others do not have',
    file: 'src/settings/reconfigurables.ts',
    text: '.reduce(withLongestRetention)',
    instead: '[0]!',
  },
  {
    breaks: "a restore's abort hides the transactions that an adoption brings back",
    file: 'src/tiering/format/piece.ts',
    text: '  const confined = ',
    instead: '  if (from >= 0) return aborted\n  const confined = ',
  },
  {
    breaks: 'local retention deletes records that are not in the bucket yet',
    file: 'src/storage/log/retention.ts',
    text: 'findExpiredBelow(tier.copiedEnd,',
    instead: 'findExpiredBelow(Number.POSITIVE_INFINITY,',
  },
  {
    breaks: 'a leader uploads records above the last stable offset',
    file: 'src/tiering/leader/partition-archiver.ts',
    text: '    this.#partition = partition\n',
    instead: `    this.#partition = new Proxy(partition, {
      get: (target, name) => Reflect.get(target, name === 'lastStableOffset' ? 'highWatermark' : name),
    })\n`,
  },
  {
    breaks: 'a leader proposes its refused pieces on top of the version that has won',
    file: 'src/tiering/leader/partition-archiver.ts',
    text: 'this.#tier.propose(base, { ...record, epoch })',
    instead:
      'this.#tier.propose(this.#tier.record, { ...record, epoch, version: this.#tier.record.version + 1 })',
  },
  {
    breaks: 'a sweep deletes the objects of the next version',
    file: 'src/tiering/format/sweep.ts',
    text: 'version > marked',
    instead: 'version > marked + 1',
  },
  {
    breaks: 'a fetch returns an aborted record whose transaction began in a compacted piece',
    file: 'src/tiering/format/chunks.ts',
    text: '!listed.has(one.lastOffset)',
    instead: '(bytesBefore === 0 || one.firstOffset >= from)',
  },
  {
    breaks: 'a missing object is reported as OFFSET_OUT_OF_RANGE',
    file: 'src/tiering/leader/remote-log-reader.ts',
    text: "new KafkaError('KAFKA_STORAGE_ERROR', 'cannot read",
    instead: "new KafkaError(isOutage ? 'KAFKA_STORAGE_ERROR' : 'OFFSET_OUT_OF_RANGE', 'cannot read",
  },
  {
    breaks: 'a power cut loses an object whose folder was new',
    file: 'src/base/objects/folder-object-store.ts',
    text: 'for (const folder of this.#foldersOf(path)) await disk.syncDirectory(folder)',
    instead: 'await disk.syncDirectory(parentOf(path))',
  },
  {
    breaks: 'a broker that starts without its volume writes objects that the volume will hide',
    file: 'src/base/objects/folder-object-store.ts',
    text: ' && this.#options.isUnused()',
  },
  {
    breaks: 'a tombstone leaves the bucket while a disk still has an older value of its key',
    file: 'src/tiering/format/remote-cleaner.ts',
    text: 'spans.find(isLocal)?.startOffset ?? endOffset',
    instead: 'endOffset',
  },
  {
    breaks: 'a tombstone leaves the bucket although the pieces before it were not cleaned',
    file: 'src/tiering/format/remote-cleaner.ts',
    text: 'draft.piecesFrom(progress.offset)',
    instead: 'draft.piecesFrom(Math.max(progress.offset, this.#options.dirtyFrom))',
  },
  {
    breaks: 'a consumer gets a batch from the bucket whose offset is damaged',
    file: 'src/tiering/format/chunks.ts',
    text: ' || crc32c(blocks, bytes, next) !== place.index.blocks[slot]!.crc',
  },
  {
    breaks: 'a consumer stays for ever at an offset that compaction has removed from the end of the bucket',
    file: 'src/tiering/leader/remote-log-reader.ts',
    text: 'if (count === 0) slice.nextOffset = history.endOffset',
  },
  {
    breaks: 'a restore takes a piece whose copy has no index for a complete one',
    file: 'src/cli/restore/copy-partition.ts',
    text: 'if (!present.has(indexName(piece)))',
    instead: 'if (!present.has(indexName(piece)) && !present.has(pieceName(piece)))',
  },
  {
    breaks: 'a mount has a lower leader epoch than its records',
    file: 'src/tiering/leader/take-over.ts',
    text: 'if (replica.term <= epoch) return replica.raiseTerm(epoch + 1)',
  },
  {
    breaks: 'a restored backup writes to the bucket of its original',
    file: 'src/tiering/running-tiering.ts',
    text: 'context.settings.value(REMOTE_READ_ONLY)',
    instead: 'config.value(REMOTE_READ_ONLY)',
  },
  {
    breaks: 'a deleted topic leaves the bucket without its delay',
    file: 'src/tiering/leader/remote-purger.ts',
    text: 'waitedMs < settings.deleteDelayMs',
    instead: 'false',
  },
  {
    breaks: 'a consumer gets the records that a clone has merged into a piece',
    file: 'src/tiering/leader/remote-log-reader.ts',
    text: 'this.#limitOf(tier, wanted.limit)',
    instead: 'wanted.limit',
  },
  {
    breaks: 'an adoption drops the records of a copy without a word',
    file: 'src/tiering/leader/adoption.ts',
    text: 'losses.length > 0 && !isForced',
    instead: 'false',
  },
]
