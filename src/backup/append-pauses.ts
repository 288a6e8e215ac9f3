/**
 * Finds the ends of all partitions of a cluster at one moment, for a backup.
 *
 * Brokers have no common clock, and clients carry news from one to the other. So only a pause makes a
 * common moment: every leader holds back new appends, and goes on when all others have done so too.
 *
 *     broker 1   ──── pause ═══════════════ resume ────
 *     broker 2   ─────── pause ════╤══════════ resume ─
 *     broker 3   ───── pause ══════╪════════ resume ───
 *                                  └─ the moment: no partition grows
 *
 * A pause lasts for two round trips. It ends by itself if the broker that has asked for it fails.
 */
import { type Clock, nextTurn, type Timer, withTimeout } from '../base/clock.ts'
import type { Peers } from '../cluster/links/peers.ts'
import type { MetadataLog } from '../cluster/metadata/metadata-log.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { KafkaError } from '../protocol/errors.ts'
import { type PeerMethod, peerMethod, schemaCodec } from '../protocol/peer-method.ts'
import { arrayOf, int32, int64, string } from '../protocol/schema.ts'

/** Longest time for which appends wait. */
const PAUSE_MS_MAX = 1_000
const RESUME_MS_MAX = 3_000
/** Number of partitions that are paused or resumed in one turn of the event loop. */
const SLICE = 2_000

/** Takes the id of a pause. Returns the end of the metadata that the broker has replayed. */
const pauseMethod = peerMethod<string, number>('backup.pauseAppends')
/** Returns the partitions that the broker has led during the whole pause. Their ends are committed. */
const resumeMethod = peerMethod<string, { readonly ends: readonly PartitionEnd[] }>('backup.resumeAppends', {
  output: schemaCodec({
    ends: arrayOf({
      topicId: string,
      index: int32,
      startOffset: int64,
      endOffset: int64,
      stableOffset: int64.tagged(0).default(0),
    }),
  }),
})

export interface PartitionEnd {
  readonly topicId: string
  readonly index: number
  readonly startOffset: number
  readonly endOffset: number
  /** No open transaction has a record before this offset. */
  readonly stableOffset: number
}

/** The parts of a node that a pause needs. */
export interface PausingNode {
  readonly peers: Peers
  readonly partitions: Iterable<Partition>
  readonly metadataLog: Pick<MetadataLog, 'replayedEnd'>
}

/** The parts of a node that asks for a pause. */
export interface PauseRequester {
  readonly peers: Peers
  /** The nodes that can be reached, with this one. */
  readonly nodes: readonly { readonly nodeId: number }[]
}

interface Pause {
  readonly paused: (PartitionEnd & { partition: Partition; term: number; resume: () => void })[]
  readonly timer: Timer
}

/**
 * Pauses all brokers that can be reached, and calls `atMoment` with the end of the newest metadata that one
 * of them knows. Resolves with the ends of the partitions at that time. A partition is missing if it had no
 * leader, or if its leader has not answered in time. `pauseId` must be unique in the cluster.
 */
export async function findConsistentEnds(
  { peers, nodes }: PauseRequester,
  pauseId: string,
  atMoment: (metadataEnd: number) => Promise<void>,
): Promise<PartitionEnd[]> {
  const nodeIds = nodes.map(({ nodeId }) => nodeId)
  const askAll = async <Output>(method: PeerMethod<string, Output>, timeoutMs: number) => {
    const asked = nodeIds.map(nodeId =>
      peers.call(nodeId, method, pauseId, { timeoutMs }).catch(() => undefined),
    )
    return (await Promise.all(asked)).filter(answer => answer !== undefined)
  }
  const paused = await askAll(pauseMethod, PAUSE_MS_MAX)
  const moment = atMoment(Math.max(0, ...paused))
  await moment.catch(() => {}) // the brokers resume in any case
  // A broker that has not answered may have paused only after the others have resumed.
  const resumed = await askAll(resumeMethod, RESUME_MS_MAX)
  await moment
  return paused.length === nodeIds.length ? resumed.flatMap(({ ends }) => ends) : []
}

/** Pauses the appends of this broker when one calls `findConsistentEnds`. */
export class AppendPauses {
  readonly #node: PausingNode
  readonly #clock: Clock
  readonly #pauses = new Map<string, Pause>()

  constructor(node: PausingNode, clock: Clock) {
    this.#node = node
    this.#clock = clock
    node.peers.handle(pauseMethod, pauseId => this.#pause(pauseId).then(() => node.metadataLog.replayedEnd))
    node.peers.handle(resumeMethod, async pauseId => ({ ends: await this.#resume(pauseId) }))
  }

  close(): void {
    for (const pauseId of this.#pauses.keys()) void this.#end(pauseId)
  }

  async #pause(pauseId: string): Promise<void> {
    const timer = this.#clock.after(PAUSE_MS_MAX, () => void this.#end(pauseId), 'append-pause')
    const pause: Pause = { paused: [], timer }
    this.#pauses.set(pauseId, pause)
    const isOver = () => this.#pauses.get(pauseId) !== pause
    const pauseOne = async (partition: Partition) => {
      const resume = await partition.pauseAppends()
      const { topicId, index, replica, log } = partition
      if (isOver() || !replica.isServing) return resume()
      const { startOffset, endOffset } = log
      const end = { topicId, index, startOffset, endOffset, stableOffset: partition.lastStableOffset }
      pause.paused.push({ ...end, partition, term: replica.term, resume })
    }
    const led = [...this.#node.partitions].filter(({ replica }) => replica.isServing)
    await withinPause(this.#clock, this.#inSlices(led, pauseOne))
  }

  async #resume(pauseId: string): Promise<PartitionEnd[]> {
    const ends: PartitionEnd[] = []
    const confirm = async ({
      partition: { log, replica },
      term,
      resume: _,
      ...end
    }: Pause['paused'][number]) => {
      // Another broker may have led the partition, and appended, without this one knowing it.
      await Promise.all([log.whenCommitted(end.endOffset), replica.confirm()])
      if (replica.isServing && replica.term === term) ends.push(end)
    }
    const confirmed = this.#inSlices(await this.#end(pauseId), one => confirm(one).catch(() => {}))
    await withinPause(this.#clock, confirmed).catch(() => {}) // the others are missing in the answer
    return [...ends]
  }

  /** Lets appends go on. Resolves with the partitions, or with none if the pause has ended before. */
  async #end(pauseId: string): Promise<Pause['paused']> {
    const pause = this.#pauses.get(pauseId)
    if (!pause) return []
    this.#pauses.delete(pauseId)
    pause.timer.cancel()
    await this.#inSlices(pause.paused, async ({ resume }) => resume())
    return pause.paused
  }

  /**
   * Begins `run` for all items, and lets the broker serve others in between. Resolves when all have ended.
   */
  async #inSlices<T>(items: readonly T[], run: (item: T) => Promise<void>): Promise<void> {
    const running: Promise<void>[] = []
    for (const [i, item] of items.entries()) {
      if (i > 0 && i % SLICE === 0) await nextTurn(this.#clock)
      running.push(run(item))
    }
    await Promise.all(running)
  }
}

/** Rejects if `work` takes longer than a pause may. */
export function withinPause<T>(clock: Clock, work: Promise<T>): Promise<T> {
  return withTimeout(clock, PAUSE_MS_MAX, work, () => new KafkaError('REQUEST_TIMED_OUT'), 'append-pause')
}
