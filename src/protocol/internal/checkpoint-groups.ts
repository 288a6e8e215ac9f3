/**
 * Recognizes the committed offsets in which Loggerhead's own parts keep a checkpoint: the offset is −1, and
 * the metadata has the state. They do not expire, because their owner would then repeat or miss work.
 */

/** The groups of mirrors, and of the notifications of buckets. */
const OWN_GROUP = /^mirror\.|^__bucket\./

export function isCheckpoint(group: string, offset: number): boolean {
  return offset === -1 && OWN_GROUP.test(group)
}
