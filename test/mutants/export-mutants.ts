/** Defects of volumes and file systems. */
import type { Mutant } from './mutant.ts'

export const exportMutants: readonly Mutant[] = [
  {
    breaks: 'a write to a volume is stored with any epoch',
    file: 'src/services/volumes/state/blocks.ts',
    text: 'epoch !== header.epoch',
    instead: 'false',
  },
  {
    breaks: 'a broker repeats a write to a volume without a new epoch',
    file: 'src/services/volumes/nbd/attachment.ts',
    text: ' || error instanceof KafkaError)) this.#epoch',
    instead: ')) this.#epoch',
  },
  {
    breaks: 'the sweep of a volume ignores a snapshot',
    file: 'src/services/volumes/state/snapshots.ts',
    text: 'neededOf(versions, header)',
    instead: 'neededOf(versions, { ...header, snapshots: header.snapshots.slice(1) })',
  },
  {
    breaks: 'a file grows during its truncation',
    file: 'src/services/files/state/blocks.ts',
    text: " fail('SWEEPING')",
    instead: ' return',
  },
  {
    breaks: 'the answer to a call of NFS is stored in another batch than its changes',
    file: 'src/blob-log/blob-replica.ts',
    text: 'return this.#runner.run(command, ticket)',
    instead: `const answers = []
    const changed = this.#runner.run(transaction => {
      const put = transaction.put.bind(transaction)
      transaction.put = (key, value) => (input?.call && key[0] === 114 ? answers.push([key, value]) : put(key, value))
      return find(this.#machine.commands, name)(transaction, input)
    })
    return changed.finally(() => answers[0] && this.#runner.run(async next => next.put(...answers[0])))`,
  },
]
