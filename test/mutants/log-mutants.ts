/**
 * Defects in how a log takes part in consensus. Each of them would lose or falsify records only after a
 * failover.
 */
import type { Mutant } from './mutant.ts'

export const logMutants: readonly Mutant[] = [
  {
    breaks: 'a checkpoint brings an old vote back, and frees the journal that has the new one',
    file: 'src/storage/directory/checkpoint-writer.ts',
    text: 'this.#catalogue.set({ ...now, ...after })',
    instead: 'this.#catalogue.set({ ...before, ...after })',
  },
  {
    breaks: 'a producer hears that its record is stored, although another record has its offset',
    file: 'src/storage/log/landed-flights.ts',
    text: 'this.endOffset !== undefined && this.endOffset > endOffset',
    instead: 'false',
  },
  {
    breaks: 'a start removes every replica that the metadata does not know',
    file: 'src/storage/directory/log-directory.ts',
    text: 'if (this.#catalogue.isRemoved(replica) || this.#isRestored)',
    instead: 'if (true)',
  },
  {
    breaks: 'a consumer above the high watermark begins again at the first record',
    file: 'src/cluster/partitions/partition.ts',
    text: 'offset > log.endOffset) throw',
    instead: 'offset > log.committedEnd) throw',
  },
  {
    breaks: 'a slow client gets the records of another one, because its buffers are reused too early',
    file: 'src/broker/connections/connection-responses.ts',
    text: '    connection.send(parts, () => {',
    instead: '    releaseAll(held.splice(0))\n    connection.send(parts, () => {',
  },
  {
    breaks: 'readers get replaced records from the cache',
    file: 'src/storage/log/truncation.ts',
    text: '  log.dropTail()\n',
  },
  {
    breaks: 'a truncation leaves no note, so a start reports the removed records as missing',
    file: 'src/storage/log/truncation.ts',
    text: '  await journal.write(log.identity, { ...place, kind: JournalEntryKind.CUT })\n',
  },
  {
    breaks: 'journaled batches from before a truncation are written again',
    file: 'src/storage/log/recovery/truncation-entries.ts',
    text: 'if (entry.kind === JournalEntryKind.CUT) kept = kept.flatMap(earlier => cutEntry(earlier, entry))',
  },
  {
    breaks: 'a log restarts without a note, so a power cut leaves a part of the old one',
    file: 'src/storage/log/restart.ts',
    text: 'note(JournalEntryKind.RESTART), ',
  },
  {
    breaks: 'a checkpoint during a restart takes the old files for those of the new log',
    file: 'src/storage/directory/checkpoint-writer.ts',
    text: 'if (restart) return',
    instead: 'if (false) return',
  },
  {
    breaks: 'journaled batches from before a restart are written to the new log',
    file: 'src/storage/log/recovery/restart-entries.ts',
    text: 'entries.slice(entries.indexOf(last) + 1)',
    instead: '[...entries]',
  },
]
