/** Checks the committed offsets of a group after a restore, in which the offsets of partitions jump. */
import { fetchCommitted } from '../../../src/client/group-offsets.ts'
import { findEndOffsets } from '../../../src/client/offsets.ts'
import { KafkaError } from '../../../src/protocol/errors.ts'
import type { RestoreCheck, WorkloadEnvironment } from '../environment.ts'
import type { GroupChecker } from './group-checker.ts'

/** Must be called when the backup begins. */
export function restoredGroupCheck(
  environment: WorkloadEnvironment,
  group: string,
  checker: GroupChecker,
): RestoreCheck {
  const checkAnswer = checker.ask()
  return async () => {
    const client = await environment.connect('restored group')
    const found = await fetchCommitted(client, group)
    // Gaps are only added, so these include all that the coordinator has applied.
    const ends = await findEndOffsets(client, found)
    checkAnswer(
      found,
      ends.map(end => (end instanceof KafkaError ? [] : end.gaps)),
    )
  }
}
