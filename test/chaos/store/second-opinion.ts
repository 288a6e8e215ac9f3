/** Asks porcupine about the same histories of keys, so that nobody has to trust our own checker alone. */

import { isLinearizable, withoutTrace } from '../../support/checkers/linearizability.ts'
import { judgeByPorcupine } from '../../support/checkers/porcupine/porcupine.ts'
import type { KvHistory } from '../../workloads/kv/history.ts'

/** Returns the groups of keys about which the two checkers disagree. */
export async function findDisagreements({ operations }: KvHistory): Promise<string[]> {
  const groups = [...Map.groupBy(operations, ({ group }) => group)]
  // Porcupine would try all combinations of the writes that have left no trace.
  const verdicts = await judgeByPorcupine(groups.map(([, history]) => withoutTrace(history)))
  return groups.flatMap(([group, history], at) => {
    const isOurs = isLinearizable(history)
    return isOurs === verdicts[at]
      ? []
      : `group ${group}: we say ${isOurs}, and porcupine says ${verdicts[at]}`
  })
}
