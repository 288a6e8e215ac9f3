/**
 * The record with which a blob log notes that it lacks earlier records. Nobody knows which keys these had, so
 * any value may be stale, and any missing one lost. The log therefore refuses its clients, until an operator
 * accepts the loss with a setting of the topic.
 *
 * As a record, the note reaches all replicas and backups, and survives the rebuild of an index.
 */
export const LOSS_RECORD = { key: Buffer.from('\0lost'), value: Buffer.alloc(0) }

/** The topic setting with the offset of the loss record that an operator has accepted. */
export const ACCEPTED_LOSS = 'loggerhead.accepted.loss.offset'

export function describeLoss(topic: string, offset: number): string {
  return `${topic} is missing records before offset ${offset}. Restore a backup, or continue with the remaining records: loggerhead config set topic ${topic} ${ACCEPTED_LOSS}=${offset}`
}

const DESCRIBED_MAX = 5

/** Describes the first losses that no operator has accepted, if there are any. */
export function findLosses(partitions: Iterable<{ readonly loss: string | undefined }>): string | undefined {
  const losses: string[] = []
  for (const { loss } of partitions) if (loss && losses.push(loss) === DESCRIBED_MAX) break
  return losses.join('; ') || undefined
}
