import type { Mutant } from './mutant.ts'

const group = 'src/cluster/raft/raft-node.ts'
const leadership = 'src/cluster/raft/leader-state.ts'

/** Each leaves out one rule of the consensus. The random walks must find that it is missing. */
export const raftMutants: readonly Mutant[] = [
  {
    breaks: 'a leader commits records of earlier terms before a majority holds the line of its own',
    file: group,
    text: 'if (end < leadership.termStart || end < this.#committedEnd) return',
    instead: 'if (end < this.#committedEnd) return',
  },
  {
    breaks: 'a voter compares the last record in place of the newest line',
    file: group,
    text: 'voters.version === this.voters.version && isUpToDate(request, this.#log)',
    instead:
      'voters.version === this.voters.version && isUpToDate(request, { endOffset: this.#log.endOffset, newestTerm: this.#log.termAt(this.#log.endOffset - 1) })',
  },
  {
    breaks: 'a voter does not compare logs',
    file: group,
    text: ' && isUpToDate(request, this.#log)',
  },
  {
    breaks: 'a candidate leads although a failed write has shortened its log',
    file: group,
    text: 'isUpToDate(this.#log, election.log)',
    instead: 'true',
  },
  {
    breaks: 'a replica votes twice in one term',
    file: group,
    text: '(this.#hardState.vote === null || this.#hardState.vote === from)',
    instead: 'this.#leadership === null',
  },
  {
    breaks: 'a line leaves the records beyond it',
    file: 'src/cluster/raft/log-matching.ts',
    text: 'return isNewTerm && log.endOffset > checkedEnd ? checkedEnd : null',
    instead: 'return null',
  },
  {
    breaks: 'messages leave before the hard state is durable',
    file: group,
    text: 'if (this.#persistedChanges < this.#changes) this.#held',
    instead: 'if (false) this.#held',
  },
  {
    breaks: 'a candidate raises the term before it knows whether it would win',
    file: group,
    text: 'this.#campaignAlone()\n    else this.#ask({ isPreVote: true',
    instead: 'this.#campaignAlone()\n    else this.#ask({ isPreVote: false',
  },
  {
    breaks: 'an old append removes the records that newer ones have brought',
    file: group,
    text: 'conflict === null ? this.#log.endOffset : this.#truncate(conflict)',
    instead: 'this.#truncate(conflict ?? Math.min(request.endOffset, this.#log.endOffset))',
  },
  {
    breaks: 'a new leader answers before it has stored what others have committed',
    file: group,
    text: 'if (this.committedEnd >= leadership.termStart)',
    instead: 'if (this.#committedEnd >= leadership.termStart)',
  },
  {
    breaks: 'compaction removes the deletion of a key that a replica has missed',
    file: leadership,
    text: 'for (const { matchEnd } of this.followers.values()) end = Math.min(end, matchEnd)',
  },
  {
    breaks: 'a leader counts records that it has not synced',
    file: group,
    text: 'durableEnd: isLineDurable ? this.#durableEnd : -1',
    instead: 'durableEnd: this.#log.endOffset',
  },
  {
    breaks: 'a follower acknowledges records that it has not synced',
    file: group,
    text: 'this.#answeredEnd = Math.min(this.#checkedEnd, this.#durableEnd)',
    instead: 'this.#answeredEnd = this.#checkedEnd',
  },
  {
    breaks: 'a follower commits what the leader has not compared',
    file: group,
    text: 'Math.min(committedEnd, checkedEnd)',
    instead: 'Math.min(committedEnd, this.#log.endOffset)',
  },
  {
    breaks: 'a sync that began before a truncation counts for the new records',
    file: group,
    text: 'truncations !== this.#truncations || ',
  },
  {
    breaks: 'a candidate with old voters is elected',
    file: group,
    text: 'voters.version === this.voters.version && ',
  },
  {
    breaks: 'a Base replaces a log that matches',
    file: group,
    text: '    if (isMatching(this.#log, request, this.#committedEnd)) {',
    instead: '    if (!isBase && isMatching(this.#log, request, this.#committedEnd)) {',
  },
  {
    breaks: 'a Base does not replace a longer log that differs',
    file: group,
    text: 'else if (isBase) this',
    instead: 'else if (isBase && this.#log.endOffset < previousOffset) this',
  },
  {
    breaks: 'a new leader serves records that its voters have deleted',
    file: group,
    text: '    this.#wantedStart = startOffset\n',
  },
  {
    breaks: 'the next voters are asked for before a majority knows the present ones',
    file: leadership,
    text: '      passes(({ votersVersion }) => votersVersion >= voters.version, true) &&\n',
  },
  {
    breaks: 'the next voters are asked for before a majority holds all that is committed',
    file: leadership,
    text: '      passes(({ matchEnd }) => matchEnd >= neededEnd, own.durableEnd >= neededEnd) &&\n',
  },
  {
    breaks: 'the next voters are asked for before the leader has stored what others have committed',
    file: group,
    text: 'this.#ownLog(), this.#committedEnd)',
    instead: 'this.#ownLog(), this.committedEnd)',
  },
  {
    breaks: 'the next voters are asked for before a majority has the log start',
    file: leadership,
    text: ' &&\n      passes(({ startOffset }) => startOffset >= own.startOffset, own.durableStart >= own.startOffset)',
  },
]
