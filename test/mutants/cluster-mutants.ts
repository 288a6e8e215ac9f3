/**
 * Defects in how brokers use the consensus. Clients of a cluster would notice each of them only after a
 * failure.
 */
import type { Mutant } from './mutant.ts'

export const clusterMutants: readonly Mutant[] = [
  {
    breaks: 'a leader does not ask whether it was replaced before it answers a read',
    file: 'src/cluster/replica/replica.ts',
    text: 'return byLease && network.hasReadLease(this) ? undefined : network.confirm(this, byLease)',
    instead: 'return undefined',
  },
  {
    breaks: 'an answer to an earlier question confirms a later read',
    file: 'src/cluster/replica/read-index.ts',
    text: 'replica.majorityRound < round.number',
    instead: 'replica.majorityRound < 1',
  },
  {
    breaks: 'a producer that sends a batch again to a new leader stores it twice',
    file: 'src/storage/log/partition-log.ts',
    text: '    this.producers.append(batch, 0)\n',
    instead: '    if (!this.isFollowing) this.producers.append(batch, 0)\n',
  },
  {
    breaks: 'a new leader serves clients before its own records are committed',
    file: 'src/cluster/replica/replica.ts',
    text: 'return this.#group.isServing && !this.#isHandingOver',
    instead: 'return this.#group.isLeader && !this.#isHandingOver',
  },
  {
    breaks: 'a follower that begins where the log now begins does not know the producers',
    file: 'src/cluster/replica/follower-append.ts',
    text: 'producers: log.producers.entriesAt(log.committedEnd).filter(({ lastOffset }) => lastOffset < logStart),',
    instead: 'producers: [],',
  },
  {
    breaks: 'a broker that has lost its disk votes under its old name',
    file: 'src/cluster/replica/replica-id.ts',
    text: 'directoryId}`',
    instead: "''}`",
  },
  {
    breaks: 'gossip alone lets the controller remove a broker that runs',
    file: 'src/cluster/gossip/gossip.ts',
    text: 'this.#options.links.isAlive(nodeId) || this.hints.isRelayed(nodeId)',
    instead:
      "(this.#options.links.isAlive(nodeId) && this.statusOf(nodeId) !== 'left') || this.hints.isRelayed(nodeId)",
  },
  {
    breaks: 'consumers read records that are not committed',
    file: 'src/cluster/partitions/partition.ts',
    text: 'this.lastStableOffset : this.highWatermark',
    instead: 'this.lastStableOffset : this.log.endOffset',
  },
  {
    breaks: 'an offset of an earlier generation is committed',
    file: 'src/coordinator/groups/classic/classic-group.ts',
    text: 'return generationId === this.#generation ? ErrorCode.NONE : ErrorCode.ILLEGAL_GENERATION',
    instead: 'return ErrorCode.NONE',
  },
  {
    breaks: 'a static member that was replaced goes on',
    file: 'src/coordinator/groups/classic/membership.ts',
    text: '      if (known.id !== memberId) return ErrorCode.FENCED_INSTANCE_ID\n',
  },
  {
    breaks: 'the voters change before a majority of the present ones has agreed',
    file: 'src/cluster/leadership/reassignments.ts',
    text: '    if (!replica.isReadyForNextVoters) return undefined\n',
  },
  {
    breaks: 'a replica that was removed deletes its copy before the others have everything',
    file: 'src/cluster/controller/reassignment.ts',
    text: 'withoutVoter(image, old, [...leaving, old])',
    instead: 'withoutVoter(image, old, leaving)',
  },
  {
    breaks: 'a replica on a new disk has the name of the one that was lost',
    file: 'src/cluster/controller/reassignment.ts',
    text: 'directoryId: directoryOn(nodeId), joinedVersion }',
    instead: 'directoryId: directoryOn(nodeId), joinedVersion: 0 }',
  },
  {
    breaks: "an observer's vote counts",
    file: 'src/cluster/membership/metadata-voters.ts',
    text: 'members: voters.map(nameOf), learners: [...learners, ...observers].map(nameOf)',
    instead: 'members: [...voters, ...observers].map(nameOf), learners: learners.map(nameOf)',
  },
  {
    breaks: 'a broker that should join founds a cluster',
    file: 'src/cluster/membership/quorum.ts',
    text: 'mayFound ? initialVoterIdsOf(servers, this.#links.seeds) : []',
    instead: '[nodeId, ...this.#introduced.keys()]',
  },
  {
    breaks: 'old replicas leave before the new ones vote',
    file: 'src/cluster/controller/reassignment.ts',
    text: '  if (learners.length > 0) return null\n',
  },
]
