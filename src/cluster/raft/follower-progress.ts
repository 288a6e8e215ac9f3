/**
 * The state of one follower, as far as its leader knows it.
 *
 * While the leader probes, it does not know where the follower's log begins to differ. It then sends one
 * append and waits for the answer. Afterwards it sends each new record at once, without waiting.
 */
import type { AppendResponse } from './raft-message.ts'

export class FollowerProgress {
  /**
   * End of what is durable on the follower and matches the leader's log; -1 until the follower has answered.
   */
  matchEnd = -1
  /** Where the next append begins. */
  nextOffset: number
  isProbing = true
  /** First offset of the follower's log. */
  startOffset = 0
  /** Newest version of the voters with which the follower has answered. */
  votersVersion = -1
  /** Newest heartbeat round that the follower has answered. */
  heardRound = -1

  constructor(nextOffset: number) {
    this.nextOffset = nextOffset
  }

  /** Takes in an answer. */
  answered({ isMatch, endOffset, startOffset, voters }: AppendResponse): void {
    this.votersVersion = Math.max(this.votersVersion, voters.version)
    if (isMatch) {
      this.matchEnd = Math.max(this.matchEnd, endOffset)
      this.nextOffset = Math.max(this.nextOffset, this.matchEnd)
      this.startOffset = Math.max(this.startOffset, startOffset)
      this.isProbing = false
    } else if (endOffset >= this.matchEnd || this.isProbing) {
      // A refusal below the match is a late one, unless it may answer a probe. Then the follower may have
      // come back with an older log, and nothing that it has confirmed is certain any more.
      if (endOffset < this.matchEnd) {
        this.matchEnd = -1
        this.startOffset = 0
      }
      this.nextOffset = Math.max(endOffset, 0)
      this.isProbing = true
    }
  }

  /** Notes that the append which begins at an offset was not sent after all. */
  withhold(previousOffset: number): void {
    this.nextOffset = Math.max(previousOffset, this.matchEnd)
  }

  /** Begins again at the last offset that is known to match, after messages may have been lost. */
  restart(): void {
    if (this.matchEnd >= 0) this.nextOffset = this.matchEnd
    this.isProbing = true
  }
}
