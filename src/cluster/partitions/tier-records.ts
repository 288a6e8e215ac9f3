/**
 * A broker's way to the tier records: it reads them from its metadata, and proposes changes to the
 * controller. On the controller, it also serves these proposals.
 *
 * One call is under way at a time, and the proposals that arrive meanwhile share the next one. So many
 * partitions cost the metadata log one batch.
 */
import { type Clock, withTimeout } from '../../base/clock.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { MetadataRecordType } from '../../protocol/internal/cluster-metadata.ts'
import { gapFields, type OffsetGap } from '../../protocol/offset-gaps.ts'
import { peerMethod, schemaCodec } from '../../protocol/peer-method.ts'
import { arrayOf, bool, int32, int64, struct, uuid } from '../../protocol/schema.ts'
import { acceptGaps, acceptProposals, type TierProposal } from '../controller/tier-changes.ts'
import type { Peers } from '../links/peers.ts'
import { ConfigResourceCode, type MetadataImage, nodesOf } from '../metadata/metadata-image.ts'
import type { MetadataLog } from '../metadata/metadata-log.ts'
import { type Purge, REMOTE_READ_ONLY, type TierRecord } from '../metadata/tier-table.ts'
import type { RemoteReader } from './remote-reader.ts'

export interface TierRecordsOptions {
  metadata: MetadataImage
  peers: Peers
  clock: Clock
  log: () => MetadataLog
}

const TIMEOUT_MS = 10_000
const PROPOSALS_PER_CALL = 1_000

export const proposeTiersMethod = peerMethod<{ readonly proposals: readonly TierProposal[] }>(
  'tiers.propose',
  {
    input: schemaCodec({
      proposals: arrayOf({
        topicId: uuid,
        index: int32,
        baseVersion: int64,
        record: struct(MetadataRecordType.TIER.value.fields),
        nextProducerId: int64.default(-1),
        lowersStart: bool.default(false),
        isAdoption: bool.tagged(0),
        gaps: arrayOf(gapFields).tagged(1),
        confirmsReplicas: bool.tagged(2),
      }),
    }),
    // The controller's metadata keeps the records, and must have exactly what the other brokers decode.
    alwaysEncodes: true,
  },
)
const replayedEndMethod = peerMethod<void, number>('metadata.replayedEnd', { idempotency: 'read-only' })

export class TierRecords {
  /** Called when a partition of this broker becomes tiered. */
  readonly onUsed = new Subscribers()
  /** Undefined until the broker has loaded the code that uses the store. */
  reader: RemoteReader | undefined
  readonly #options: TierRecordsOptions
  /** The questions to other brokers that are under way. The partitions of a topic share them. */
  readonly #replayedEnds = new Map<number, Promise<number>>()
  #last: Promise<unknown> = Promise.resolve()
  /** The call that has not left yet. */
  #next: { proposals: TierProposal[]; done: Promise<void> } | undefined

  constructor(options: TierRecordsOptions) {
    const { metadata, peers, clock } = options
    this.#options = options
    peers.handle(replayedEndMethod, () => this.replayedEnd)
    peers.handle(proposeTiersMethod, async ({ proposals }) => {
      const log = options.log()
      log.requireController()
      await log.replica.confirm() // a call without changes must not get the old state of a deposed controller
      await log.change(() => ({
        changes: [...acceptGaps(metadata, proposals, clock.wall()), ...acceptProposals(metadata, proposals)],
        result: undefined,
      }))
    })
  }

  /** Whether the cluster is a copy that has not adopted the bucket of its original. */
  get awaitsAdoption(): boolean {
    return this.#options.metadata.configsOf(ConfigResourceCode.BROKER, '').get(REMOTE_READ_ONLY) === 'true'
  }

  gapsOf(topicId: string, index: number): readonly OffsetGap[] {
    return this.#options.metadata.gaps.of(topicId, index)
  }

  find(topicId: string, index: number): TierRecord {
    return this.#options.metadata.tiers.find(topicId, index)
  }

  /**
   * Resolves when the controller has decided, and this broker has replayed everything up to that decision.
   * Without a proposal, it only catches up. Rejects with REQUEST_TIMED_OUT if the outcome is unknown.
   */
  propose(proposal?: TierProposal): Promise<void> {
    if (!this.#next || this.#next.proposals.length >= PROPOSALS_PER_CALL) {
      const proposals: TierProposal[] = []
      this.#next = { proposals, done: this.#last.then(() => this.#call(proposals)) }
      this.#last = this.#next.done.catch(() => {})
    }
    if (proposal) this.#next.proposals.push(proposal)
    return this.#next.done
  }

  /** The end of the metadata that this broker has replayed. */
  get replayedEnd(): number {
    return this.#options.log().replayedEnd
  }

  /** Returns the brokers of a partition that do not confirm that they have replayed up to `end`. */
  async findLagging(topicId: string, index: number, end: number): Promise<number[]> {
    const image = this.#options.metadata.findTopicById(topicId)?.partitions[index]
    const nodes = image ? nodesOf(image) : []
    const ends = await Promise.all(nodes.map(nodeId => this.#replayedEndOf(nodeId)))
    return nodes.filter((_, at) => ends[at]! < end)
  }

  #replayedEndOf(nodeId: number): Promise<number> {
    return this.#replayedEnds.getOrInsertComputed(nodeId, () =>
      this.#options.peers
        .call(nodeId, replayedEndMethod, undefined, { timeoutMs: TIMEOUT_MS })
        .catch(error => (error instanceof KafkaError ? -1 : Promise.reject(error)))
        .finally(() => this.#replayedEnds.delete(nodeId)),
    )
  }

  /** Updates a purge, or ends it with null, unless another has taken its place. Only the controller can. */
  async replacePurge(topicId: string, purge: Purge, value: Purge | null): Promise<void> {
    const { metadata, log } = this.#options
    await log().change(() => {
      const isSame = metadata.tiers.purges.get(topicId) === purge
      return { changes: isSame ? [{ type: 'purge', topicId, value }] : [], result: undefined }
    })
  }

  async #call(proposals: readonly TierProposal[]): Promise<void> {
    if (this.#next?.proposals === proposals) this.#next = undefined
    const { peers, clock } = this.#options
    const call = peers.callController(proposeTiersMethod, { proposals }, { timeoutMs: TIMEOUT_MS })
    const late = () => new KafkaError('REQUEST_TIMED_OUT', 'the controller did not respond')
    try {
      await withTimeout(clock, TIMEOUT_MS, call, late, 'tier-proposal')
    } catch (error) {
      // The clients of a partition do not know the controller's errors.
      throw error instanceof KafkaError ? late() : error
    }
  }
}
