/**
 * Recognizes the committed offsets in which Loggerhead's own parts keep a checkpoint: the offset is −1, and
 * the metadata has the state. They do not expire, because their owner would then repeat or miss work.
 */

export const CHECKPOINT_OFFSET = -1

/** The groups of mirrors, of the notifications of buckets, and of dead letters that were sent back. */
const OWN_GROUP = /^mirror\.|^__bucket\.|\.redrive\.lock$/

export function isCheckpoint(group: string, offset: number): boolean {
  return offset === CHECKPOINT_OFFSET && OWN_GROUP.test(group)
}
