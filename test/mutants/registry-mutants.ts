/** Defects in the way in which the brokers share the state of the schema registry. */
import type { Mutant } from './mutant.ts'

const REGISTRY = 'src/services/registry'
const FOLLOWER = `${REGISTRY}/log/registry-follower.ts`
const STORE = `${REGISTRY}/log/store.ts`
const WRITER = `${REGISTRY}/log/registry-writer.ts`
const SHARED_LOG = 'src/state-machines/partition-shared-log.ts'

export const registryMutants: readonly Mutant[] = [
  {
    breaks: 'the registry answers a write before its commit',
    file: WRITER,
    text: '[follower.whenCommitted(copy), hasAppended',
    instead: '[true, hasAppended',
  },
  {
    breaks: 'the registry misses an id without catching up',
    file: `${REGISTRY}/http/schemas.ts`,
    text: '  return store.read(async view => {\n',
    instead:
      '  if (!find(store.state, true)) throw schemaNotFound(call)\n  return store.read(async view => {\n',
  },
  {
    breaks: 'the registry reuses the id of a deleted schema',
    file: `${REGISTRY}/state/decisions.ts`,
    text: '  if (versions.some(isUnsaved)) yield registryRecords.ids(highestIds)\n',
  },
  {
    breaks: 'the tombstones of the registry have only its own spelling of a key',
    file: `${REGISTRY}/state/state.ts`,
    text: '[ours, ...(this.#spellings.get(ours) ?? NONE)]',
    instead: '[ours]',
  },
  {
    breaks: 'the registry appends although another writer has appended since its decision',
    file: SHARED_LOG,
    text: 'appendAt(buildBatch(records), term, offset)',
    instead: 'appendAt(buildBatch(records), term, partition.log.endOffset)',
  },
  {
    breaks: 'the registry keeps a copy with records that were never committed',
    file: FOLLOWER,
    text: '      if (!isCommitted) this.isStale = true\n',
  },
  {
    breaks: 'the registry keeps a copy that has missed a tombstone',
    file: FOLLOWER,
    text: '(!isNew || editions.size > 1)',
    instead: 'editions.size > 1',
  },
  {
    breaks: 'the registry builds a copy from two editions of its log',
    file: FOLLOWER,
    text: '(!isNew || editions.size > 1)',
    instead: '!isNew',
  },
  {
    breaks: 'a new copy of the registry lacks the successor of a compacted record',
    file: FOLLOWER,
    text: '      if (hasGap) wantedEnd = Math.max(wantedEnd, committedEnd)\n',
  },
  {
    breaks: 'the registry lets a client read what is not committed',
    file: STORE,
    text: 'if (await this.#follower.whenCommitted(copy)) return result',
    instead: 'return result',
  },
  {
    breaks: 'the registry finds an id that is not committed',
    file: STORE,
    text: 'version && version.offset < copy.committedEnd ? version : undefined',
    instead: 'version',
  },
  {
    breaks: 'a replaced leader of the registry answers reads',
    file: SHARED_LOG,
    text: '    await partition.replica.confirm()\n',
  },
  {
    breaks: 'the registry refuses a record without catching up',
    file: `${REGISTRY}/record-check.ts`,
    text: '{ hasAsked: false }',
    instead: '{ hasAsked: true }',
  },
]
