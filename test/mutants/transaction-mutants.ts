/** Defects with which consumers would see half a transaction, or wait forever for the end of one. */
import type { Mutant } from './mutant.ts'

export const transactionMutants: readonly Mutant[] = [
  {
    breaks: 'a client whose transaction was aborted for it keeps its epoch, and goes on',
    file: 'src/coordinator/transactions/transaction.ts',
    text: '    producerEpoch: state.producerEpoch + 1,\n',
  },
  {
    breaks: 'a marker is skipped if no transaction is open, and does not fence',
    file: 'src/storage/log/producers/producer-state.ts',
    text: 'if (end.producerEpoch > producerEpoch) return undefined',
    instead: 'if (currentTxnFirstOffset < 0) return latest.lastOffset',
  },
  {
    breaks: 'a transaction begins in a partition although a marker has ended it meanwhile',
    file: 'src/cluster/partitions/transaction-verifier.ts',
    text: 'for (const agreed of [this.#admitted, this.#asked, this.#refused])',
    instead: 'for (const agreed of [this.#admitted, this.#refused])',
  },
  {
    breaks: 'an offset of a transaction replaces one that was committed later',
    file: 'src/coordinator/groups/group-store.ts',
    text: 'value && (!present || readUint64(value, 0) > readUint64(present, 0))',
    instead: 'value && (!present || readUint64(value, 0) >= 0)',
  },
  {
    breaks: 'the last stable offset moves on before the marker is committed',
    file: 'src/storage/log/producers/producer-state.ts',
    text: '    const same = previous?.producerEpoch === producerEpoch ? previous : undefined\n',
    instead:
      '    const same = previous?.producerEpoch === producerEpoch ? previous : undefined\n' +
      '    this.#open.delete(previous?.currentTxnFirstOffset ?? -1)\n',
  },
  {
    breaks: 'offsets are committed in a transaction of which its coordinator does not know',
    file: 'src/coordinator/group-coordinator.ts',
    text: '      if (plan.records.length > 0) await admit()\n      const partition = this.#require(groupId)\n',
    instead: '      const partition = this.#require(groupId)\n',
  },
  {
    breaks: 'a partition that the coordinator does not know yet gets no marker',
    file: 'src/broker/transactions/transaction-participants.ts',
    text: 'if (isThere || !isConfirmed)',
    instead: 'if (isThere)',
  },
  {
    breaks: 'a marker counts in any leader epoch',
    file: 'src/broker/transactions/transaction-participants.ts',
    text: 'index), end, leaderEpoch)',
    instead: 'index), end)',
  },
  {
    breaks: 'a leader aborts the transaction that has begun since it asked the coordinators',
    file: 'src/broker/transactions/transaction-participants.ts',
    text: 'hasNewEpoch, lastOffset }',
    instead: 'hasNewEpoch }',
  },
]
