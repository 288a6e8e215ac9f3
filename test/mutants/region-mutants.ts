import type { Mutant } from './mutant.ts'

const REGIONS = 'src/kv/regions'
const MACHINE = 'src/kv/machine'

/** The rules of a store with regions, each weakened. src/kv/regions/rules.test.ts has a test for each. */
export const regionMutants: readonly Mutant[] = [
  {
    breaks: 'a leader stamps with revisions that it had before the commands came',
    file: `${REGIONS}/region-server.ts`,
    text: 'commits.router.take(count, machine.revision)',
    instead: 'Promise.resolve(machine.revision + count)',
  },
  {
    breaks: 'a stamped batch is passed on to the next leader',
    file: `${REGIONS}/sequencer.ts`,
    text: '      leadership.require(term)\n      const { outcomes, committed } = region.proposeInTerm(stamped, term)',
    instead: '      const { outcomes, committed } = region.proposeInTerm(stamped, undefined)',
  },
  {
    breaks: 'the oracle answers without confirming that it still leads',
    file: `${REGIONS}/timestamp-oracle.ts`,
    text: '    await this.#leadership.confirm(term)\n',
  },
  {
    breaks: 'a new oracle continues after the last revision in its log, not after the ceiling',
    file: `${REGIONS}/timestamp-oracle.ts`,
    text: 'this.#last = ceiling',
    instead: 'this.#last = 0',
  },
  {
    breaks: 'a read uses the newest revision that its broker knows',
    file: 'src/kv/server/routed-responder.ts',
    text: 'await this.#regions.router.now()',
    instead: '{ revision: this.#regions.router.revision, compactedRevision: 0 }',
  },
  {
    breaks: 'a barrier does not confirm that the leader still leads',
    file: `${REGIONS}/sequencer.ts`,
    text: 'await leadership.confirm(term)',
    instead: 'region.committedEnd',
  },
  {
    breaks: 'a barrier does not wait for the batch that waits for its stamps',
    file: `${REGIONS}/sequencer.ts`,
    text: '    await this.#asking\n    if',
    instead: '    if',
  },
  {
    breaks: 'a barrier returns the committed end, as ReadIndex does',
    file: `${REGIONS}/sequencer.ts`,
    text: '    if (this.#appended?.term === term) await this.#appended.committed\n',
  },
  {
    breaks: 'a replica reads before it has applied the end of the barrier',
    file: `${REGIONS}/sequencer.ts`,
    text: '    await region.untilOrTimeout(() => region.machine.appliedEnd >= end)\n',
  },
  {
    breaks: 'a read does not wait for older locks',
    file: `${REGIONS}/region-reads.ts`,
    text: '!shard || resolved',
    instead: '!shard || !read.changes || resolved',
  },
  {
    breaks: 'a watch does not wait for older locks',
    file: `${REGIONS}/region-reads.ts`,
    text: '!shard || resolved',
    instead: '!shard || !!read.changes || resolved',
  },
  {
    breaks: 'a watch takes what each region has applied',
    file: `${REGIONS}/region-server.ts`,
    text: 'revision < needed)',
    instead: 'revision < needed && !read.changes)',
  },
  {
    breaks: 'a transaction locks only what it writes',
    file: `${MACHINE}/locks.ts`,
    text: 'reads: inside(reads)',
    instead: 'reads: inside([])',
  },
  {
    breaks: 'a resolve goes to the log without a stamp, past commands that wait for theirs',
    file: `${REGIONS}/region-server.ts`,
    text: ': this.#stamper.submit(encoded)',
    instead:
      ': (decodeCommand(encoded).resolve ? this.region.proposeEncoded(encoded) : this.#stamper.submit(encoded))',
  },
  {
    breaks: 'a lock without a decision is removed, and the horizon stays',
    file: `${MACHINE}/root-commands.ts`,
    text: 'Math.max(shard.horizon, settle.id)',
    instead: 'shard.horizon',
  },
  {
    breaks: 'a coordinator removes its locks when its decision gets no answer',
    file: `${REGIONS}/two-phase-committer.ts`,
    text: 'if (error instanceof KvError && !isKvError(error, ...UNSURE)) keep(locked)',
    instead: 'keep(locked)',
  },
  {
    breaks: 'a coordinator begins again when its decision gets no answer',
    file: `${REGIONS}/two-phase-committer.ts`,
    text: 'keep(locked)\n        throw error',
    instead: 'keep(locked)\n        return repeatable(error)',
  },
  {
    breaks: 'the root forgets a decision when one participant has resolved it',
    file: `${REGIONS}/two-phase-committer.ts`,
    text: 'await Promise.all(decision.shares',
    instead: 'await Promise.race(decision.shares',
  },
  {
    breaks: 'a checkpoint lacks the locks',
    file: 'src/kv/replica/log-trimmer.ts',
    text: 'encodeState(state)',
    instead: 'encodeState({ ...state, shard: state.shard && { ...state.shard, locks: [] } })',
  },
  {
    breaks: 'a command is not checked against the span when it is applied',
    file: `${MACHINE}/shard-commands.ts`,
    text: '  requireOwned(shard, [...footprint.reads, ...footprint.writes])\n',
  },
  {
    breaks: 'a read does not check the span of the replica',
    file: `${REGIONS}/region-reads.ts`,
    text: '      requireOwned(state.shard, [span])\n',
  },
  {
    breaks: 'a hand-over does not wait for the locks of transactions',
    file: `${MACHINE}/shard-commands.ts`,
    text: '  if (refusal) return refusal\n',
    instead: '  if (refusal && prepare.txn) return refusal\n',
  },
  {
    breaks: 'the lock of a hand-over stops only writers',
    file: `${REGIONS}/range-migration.ts`,
    text: 'const tail = { writes:',
    instead: 'const tail = { reads:',
  },
  {
    breaks: 'a region loses its last keys while it takes those of its neighbour',
    file: `${REGIONS}/range-migration.ts`,
    text: '{ lock: tail,',
    instead: '{ lock,',
  },
  {
    breaks: 'changes between the first copy and the lock are not copied',
    file: `${REGIONS}/range-migration.ts`,
    text: '      await catchUp(locked!.revision, attempt.id)\n',
  },
  {
    breaks: 'the receiver does not check to which copy a part belongs',
    file: `${MACHINE}/shard-commands.ts`,
    text: 'shard.copy !== copy || ',
  },
]
