/** Defects with which a cluster loses records to its operators, or does not repair itself. */
import type { Mutant } from './mutant.ts'

export const repairMutants: readonly Mutant[] = [
  {
    breaks: 'a truncated journal file counts as a torn write',
    file: 'src/storage/journal/journal-recovery.ts',
    text: '(isClean ? undefined : damages[0]) ?? ',
  },
  {
    breaks: 'a replica that was cut keeps its vote',
    file: 'src/cluster/repair/lost-replicas.ts',
    text: ' && !directory.lossOf(log.identity)) return true',
    instead: ') return true',
  },
  {
    breaks: 'a damaged replica truncates its log, and votes',
    file: 'src/storage/log/recovery/recovery.ts',
    text: 'if (isKnown) throw new CorruptionError',
    instead: 'if (isKnown && this.#input.isAlone) throw new CorruptionError',
  },
  {
    breaks: 'a lost replica goes on alone although others have the partition',
    file: 'src/cluster/repair/lost-replicas.ts',
    text: 'replicasOf(image).length === 1 && ',
  },
  {
    breaks: 'a copy that a recovery has passed over is deleted',
    file: 'src/cluster/repair/lost-replicas.ts',
    text: "    if (isPassedOver && (isDamaged(log) || log.sizeBytes > 0)) return 'stray'\n",
  },
  {
    breaks: 'a metadata log that was cut keeps its vote',
    file: 'src/cluster/repair/metadata-repair.ts',
    text: 'holder.lossOf(METADATA_LOG) || hasLostVotes || followedTo >= log.endOffset',
    instead: 'false',
  },
  {
    breaks: 'a restored folder that has run alone is not noticed',
    file: 'src/cluster/membership/rollback-detector.ts',
    text: 'runs[runs.findIndex(run => run.processId === processId) + 1]!',
    instead: 'runs.at(-1)!',
  },
  {
    breaks: 'a rollback is not noticed after appends that bypass the journal',
    file: 'src/cluster/membership/rollback-detector.ts',
    text: 'now.direct > last.direct && now.sequence === last.sequence',
    instead: 'false',
  },
  {
    breaks: 'a node is ready while its replicas are being filled again',
    file: 'src/cluster/readiness.ts',
    text: "((isWanted || wasThere) && lacksVoter)) return 'lost'",
    instead: "((isWanted || wasThere) && lacksVoter)) return 'none'",
  },
  {
    breaks: 'the folder of another cluster with the same id is admitted',
    file: 'src/cluster/links/peer-admission.ts',
    text: 'return folder.clusterUuid !== own.uuid',
    instead: 'return false',
  },
  {
    breaks: 'a late marker ends the next transaction',
    file: 'src/broker/transactions/transaction-participants.ts',
    text: 'index), end, leaderEpoch)',
    instead: 'index), end)',
  },
  {
    breaks: 'a backup has the ends of a follower that lags',
    file: 'src/backup/consistent-cut.ts',
    text: 'endOffset: end.endOffset,',
  },
  {
    breaks: 'readers skip a segment that is missing after a compacted one',
    file: 'src/storage/log/log-segment.ts',
    text: 'guard.endOffset ?? Infinity',
    instead: 'Infinity',
  },
  {
    breaks: 'retention judges a truncated segment by the timestamps that are left',
    file: 'src/storage/log/log-segment.ts',
    text: 'if (this.#timesState instanceof CorruptionError) throw this.#timesState',
    instead: '',
  },
]
