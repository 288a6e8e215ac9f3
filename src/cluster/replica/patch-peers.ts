/**
 * Tells other brokers which replicas have damaged segments, and exchanges the batches for patches.
 *
 * Any replica answers, whether it leads, follows or learns, and with all that it has durably. The broker that
 * asks compares the epochs with its own, so it needs no proof that the batches are committed.
 *
 * The list of damaged replicas is advice. It shows in Metadata, and a leader prefers other successors. It
 * decides no vote.
 */
import { setOrPrune } from '../../base/collections/maps.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { bytesCodec, type PeerMethod, peerMethod } from '../../protocol/peer-method.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import { findGapEvidence, type GapEvidence } from '../../storage/log/offset-gaps.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { findSegmentAt } from '../../storage/log/segment-search.ts'
import { encodePeerMessage, FrameKind, groupKey, type PeerFrame } from '../links/peer-frame.ts'
import { DamagedReplicas, groupFields, namedGroup } from '../links/peer-messages.ts'
import type { Peers } from '../links/peers.ts'
import { releaseRecords } from './recent-records.ts'
import type { Replica } from './replica.ts'
import { nodeOf } from './replica-id.ts'
import type { ReplicaLinks } from './replicas.ts'

type PatchRequest = ReturnType<typeof groupFields> & { readonly offset: number }

/** Returns whole batches. */
const fetchPatchMethod = peerMethod<PatchRequest, Buffer>('repair.fetchPatch', {
  output: bytesCodec,
  idempotency: 'read-only',
})

const gapEvidenceMethod = peerMethod<PatchRequest & { readonly endOffset: number }, GapEvidence>(
  'repair.gapEvidence',
  { idempotency: 'read-only' },
)

/** The offsets of a segment: its first, and the one after its last. */
type SegmentRange = readonly [number, number]

/** Returns null until the broker has read all of its replica. */
const damagedRangesMethod = peerMethod<ReturnType<typeof groupFields>, SegmentRange[] | null>(
  'repair.damagedRanges',
  {
    idempotency: 'read-only',
  },
)

/** Returns the offsets of the segments in which a log has found damage. */
function damagedRangesOf(log: PartitionLog): SegmentRange[] {
  return Array.from(log.damagedSegments, ({ baseOffset, endOffset }) => [
    baseOffset,
    endOffset ?? log.endOffset,
  ])
}

/** Returns whether all other replicas are unverified (null) or damaged at an offset outside `ours`. */
function isIrreplaceable(
  ours: readonly SegmentRange[],
  answers: readonly (readonly SegmentRange[] | null)[],
): boolean {
  const theirs = answers.filter(ranges => ranges !== null)
  if (theirs.length === 0) return true
  const covers = (ranges: readonly SegmentRange[], at: number) =>
    ranges.some(([from, to]) => from <= at && at < to)
  // A stretch of such offsets begins where a range of theirs begins, or where one of ours ends.
  const starts = [...theirs.flat().map(([from]) => from), ...ours.map(([, to]) => to)]
  return starts.some(at => !covers(ours, at) && theirs.every(ranges => covers(ranges, at)))
}

/** Returns the ids of the brokers that have the other voters of a replica's group. */
export function otherVotersOf({ id, voters }: Replica): number[] {
  return voters.members.filter(one => one !== id).map(nodeOf)
}

export interface PatchPeersOptions {
  nodeId: number
  links: Pick<ReplicaLinks, 'alive' | 'send'>
  find: (key: string) => Replica | undefined
  peers: Peers
}

/** Maximum size of an answer, unless its first batch is larger. */
const ANSWER_BYTES = 256 << 10
const TIMEOUT_MS = 10_000
const NOTHING = Buffer.alloc(0)
const NO_NODES: readonly number[] = []

export class PatchPeers {
  readonly #options: PatchPeersOptions
  /** The keys of the groups with a damaged replica, by broker. No set is empty. */
  readonly #damaged = new Map<number, ReadonlySet<string>>()
  /** The groups that this broker has last announced. */
  #own: readonly LogIdentity[] = []
  /** Ends the wait for each answer that is still to come. */
  readonly #waits = new Set<() => void>()
  #isClosed = false
  /** Grows whenever `damagedIn` may have changed. */
  revision = 0
  /** Called with this broker's log of a group, when another replica turns out to be damaged. */
  readonly onPeerDamaged = new Subscribers<[log: PartitionLog]>()
  /** See `Scrubber.ensureScrubbed`. Set once the scrubber runs. */
  ensureScrubbed = (_: PartitionLog) => false

  constructor(options: PatchPeersOptions) {
    this.#options = options
    const requireLog = (group: ReturnType<typeof groupFields>) => {
      const log = options.find(groupKey(namedGroup(group)))?.log
      if (!log?.isUsable) throw new KafkaError('NOT_LEADER_OR_FOLLOWER')
      return log
    }
    options.peers.handle(fetchPatchMethod, request => this.#serve(request))
    options.peers.handle(gapEvidenceMethod, ({ offset, endOffset, ...group }) =>
      findGapEvidence(requireLog(group), offset, endOffset),
    )
    options.peers.handle(damagedRangesMethod, group => this.#scrubbedRangesOf(requireLog(group)))
  }

  /** Whether any other broker has damaged segments. */
  get knowsDamage(): boolean {
    return this.#damaged.size > 0
  }

  /** Returns the ids of the other brokers whose replicas of a group have damaged segments. */
  damagedIn(group: LogIdentity): readonly number[] {
    if (this.#damaged.size === 0) return NO_NODES
    const key = groupKey(group)
    return [...this.#damaged].flatMap(([nodeId, keys]) => (keys.has(key) ? nodeId : []))
  }

  /** Works like `damagedIn`, but includes this broker. */
  allDamagedIn(group: LogIdentity): readonly number[] {
    const { nodeId, find } = this.#options
    const others = this.damagedIn(group)
    return find(groupKey(group))?.log.damagedSegments.isEmpty === false ? [...others, nodeId] : others
  }

  /** Tells the other brokers which replicas of this one are damaged, unless they know it. */
  announce(groups: readonly LogIdentity[]): void {
    const isKnown = groups.length === this.#own.length && groups.every((one, at) => one === this.#own[at])
    if (isKnown) return
    this.#own = groups
    for (const nodeId of this.#options.links.alive) this.#announceTo(nodeId)
  }

  /** Called when a broker can be reached, and has perhaps missed messages. */
  connected(nodeId: number): void {
    this.lost(nodeId)
    if (this.#own.length > 0) this.#announceTo(nodeId)
  }

  lost(nodeId: number): void {
    if (this.#damaged.delete(nodeId)) this.revision++
  }

  #announceTo(nodeId: number): void {
    const groups = this.#own.map(group => groupFields(group, -1))
    this.#options.links.send(nodeId, encodePeerMessage(FrameKind.DAMAGED, DamagedReplicas, { groups }))
  }

  /** Takes in the list of another broker. */
  heard(nodeId: number, { reader }: PeerFrame): void {
    const before = this.#damaged.get(nodeId)
    const keys = new Set(
      decodeFrom(reader, DamagedReplicas, 0).groups.map(group => groupKey(namedGroup(group))),
    )
    this.revision++
    setOrPrune(this.#damaged, nodeId, keys)
    for (const key of keys) {
      const replica = before?.has(key) ? undefined : this.#options.find(key)
      if (replica) this.onPeerDamaged.notify(replica.log)
    }
  }

  /** Asks the other replicas that can be reached, one after another; see `PatchSource.copiesFrom`. */
  async *copiesFrom({ identity, voters }: Replica, offset: number): AsyncIterable<Buffer | null> {
    const { nodeId: own, links } = this.#options
    const request = { ...groupFields(identity, -1), offset }
    for (const nodeId of new Set([...voters.members, ...voters.learners].map(nodeOf))) {
      if (nodeId === own || !links.alive.includes(nodeId)) continue
      yield await this.#ask(nodeId, fetchPatchMethod, request).catch(error =>
        errorCodeOf(error) === ErrorCode.OFFSET_OUT_OF_RANGE ? null : NOTHING,
      )
    }
  }

  /** Asks each other replica what it has in a range of offsets. Undefined stands for no answer. */
  gapEvidence({ id, identity, voters }: Replica, offset: number, endOffset: number) {
    const request = { ...groupFields(identity, -1), offset, endOffset }
    const others = [...voters.members, ...voters.learners].filter(other => other !== id).map(nodeOf)
    return Promise.all(
      others.map(other => this.#ask(other, gapEvidenceMethod, request).catch(() => undefined)),
    )
  }

  /** Returns whether this broker's replica may have the only intact copy of some batch. */
  async mayHaveOnlyGoodCopy(replica: Replica): Promise<boolean> {
    return isIrreplaceable(damagedRangesOf(replica.log), await this.#askForDamage(replica))
  }

  /** Returns the brokers of the other voters that have nothing intact which the rest lack. */
  async findDispensable(replica: Replica): Promise<number[]> {
    const others = otherVotersOf(replica)
    const own = this.#scrubbedRangesOf(replica.log)
    const answers = await this.#askForDamage(replica)
    return others.filter((_, at) => !isIrreplaceable(answers[at] ?? [], answers.with(at, own)))
  }

  /** Asks the other voters where they are damaged. Null stands for no answer, or an unfinished scrub. */
  #askForDamage(replica: Replica): Promise<(SegmentRange[] | null)[]> {
    const group = groupFields(replica.identity, -1)
    const ask = (nodeId: number) =>
      this.#options.links.alive.includes(nodeId)
        ? this.#ask(nodeId, damagedRangesMethod, group).catch(() => null)
        : null
    return Promise.all(otherVotersOf(replica).map(ask))
  }

  #scrubbedRangesOf(log: PartitionLog): SegmentRange[] | null {
    return this.ensureScrubbed(log) ? damagedRangesOf(log) : null
  }

  async #ask<Input, Output>(
    nodeId: number,
    method: PeerMethod<Input, Output>,
    input: Input,
  ): Promise<Output> {
    const { promise, resolve, reject } = Promise.withResolvers<Output>()
    const end = () => reject(new Error('the broker is shutting down'))
    this.#waits.add(end)
    if (this.#isClosed) end()
    else this.#options.peers.call(nodeId, method, input, { timeoutMs: TIMEOUT_MS }).then(resolve, reject)
    return promise.finally(() => this.#waits.delete(end))
  }

  /** Stops asking, so that a silent peer does not delay the stop of this broker. It still answers others. */
  close(): void {
    this.#isClosed = true
    for (const end of this.#waits) end()
  }

  /**
   * Returns the batches for which another broker asks. Rejects with OFFSET_OUT_OF_RANGE if they were
   * compacted or deleted here.
   */
  async #serve({ offset, ...group }: PatchRequest): Promise<Buffer> {
    const log = this.#options.find(groupKey(namedGroup(group)))?.log
    if (!log) return NOTHING
    // A blob log also has compacted segments above `cleanedTo`.
    const segment = findSegmentAt(log.segments, offset)
    if (offset < Math.max(log.cleanedTo, log.segments[0]?.baseOffset ?? 0) || (await segment?.mayHaveGaps()))
      throw new KafkaError('OFFSET_OUT_OF_RANGE')
    const slice = await log.read(offset, ANSWER_BYTES, log.durableEnd, true)
    const batches = Buffer.concat(slice.parts)
    releaseRecords(slice)
    return batches
  }
}
