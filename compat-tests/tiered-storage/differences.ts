/** Lists the part of `../differences.ts` that is about tiered storage. */
import type { Difference } from '../differences.ts'

const of = (title: string) => `tiered storage > ${title}`
const notDeleted = 'returns no offset below the log start; Apache Kafka returns that of a deleted record'

export const tieredStorage: readonly Difference[] = [
  {
    scenario: of('lists offsets before the first upload'),
    path: 'deleted.maxTimestamp',
    kafka: '0, epoch 0, second 10',
    loggerhead: '3, epoch 0, second 10',
    reason: notDeleted,
  },
  {
    scenario: of('deletes records in each tier'),
    path: 'steps.below 63.offsets.maxTimestamp',
    kafka: '60, epoch 0, second 60',
    loggerhead: '63, epoch 0, second 60',
    reason: notDeleted,
  },
  {
    scenario: of('finds times that are out of order'),
    path: 'maxTimestamp',
    kafka: '60, epoch 0, second 60',
    loggerhead: '20, epoch 0, second 90',
    reason: 'finds the largest timestamp in both tiers; Apache Kafka looks only at its disk',
  },
  {
    scenario: of('refuses settings that contradict each other'),
    path: /cleanup\.policy=compact/,
    kafka: 'INVALID_CONFIG INVALID_CONFIG',
    loggerhead: 'NONE NONE',
    reason: 'tiers compacted topics too',
  },
]
