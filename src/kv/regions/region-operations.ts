/**
 * Splits, merges, moves and lists regions, for operators and for the policy. Any broker can do this.
 *
 * A broker runs one hand-over at a time. Those of two brokers may meet in a region. Then one of them is
 * refused before it has changed anything, and begins again.
 */
import { type Clock, pause } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import { forEachConcurrently, Semaphore } from '../../base/semaphore.ts'
import { isKvError, KvError } from '../errors.ts'
import { type RegionMap, type RegionPiece, ROOT_REGION } from '../machine/region-map.ts'
import type { KvSpan } from '../mvcc/keys.ts'
import { checkKeys } from '../mvcc/range.ts'
import { contains } from '../mvcc/spans.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import type { RegionNetwork, RegionReport } from './messages.ts'
import { migrateRange } from './range-migration.ts'
import type { TwoPhaseCommitter } from './two-phase-committer.ts'

export interface RegionOperationsOptions {
  readonly root: RegionReplica
  readonly commits: TwoPhaseCommitter
  readonly network: RegionNetwork
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

export interface RegionStatus {
  /** The root is region 0. Region n is partition n − 1 of `__kv_regions`. */
  readonly id: number
  /** The first key. It is empty for the root. */
  readonly from: Buffer
  /** The first key of the next region; undefined for the last one. */
  readonly to: Buffer | undefined
  /** −1 if no broker leads it. */
  readonly leaderId: number
  /** The brokers that have a replica. */
  readonly replicas: readonly number[]
  /** Size of its keys and values with their history; undefined if its leader has not answered. */
  readonly bytes: number | undefined
  /** A disagreement of its leader with this row, such as that it owns other keys; otherwise undefined. */
  readonly problem: string | undefined
}

const ATTEMPTS = 8
const RETRY_MS = 100
/** Time for which a list waits for a region without a leader, and the number that it asks together. */
const DESCRIBE_MS = 1_000
const AT_ONCE = 64

export class RegionOperations {
  readonly #options: RegionOperationsOptions
  readonly #mutex = new Semaphore(1)
  readonly migrations = { split: 0, merge: 0, failed: 0 }

  constructor(options: RegionOperationsOptions) {
    this.#options = options
  }

  /**
   * Returns the regions in the order of their keys. A store that was never split has one. With `isLocal`,
   * they are those that this broker knows, which needs no leader.
   */
  async list({ isLocal = false } = {}): Promise<RegionStatus[]> {
    const { network, commits } = this.#options
    const { pieces } = await (isLocal ? commits.router.map() : this.#currentMap())
    const reports = new Map<number, RegionReport | undefined>()
    await forEachConcurrently(AT_ONCE, pieces, async ({ region }) => {
      reports.set(region, await this.describe(region).catch(() => undefined))
    })
    const isSplit = commits.router.generation > 0
    return pieces.map(({ region: id, span }) => {
      const report = reports.get(id)
      const problem = report ? findMismatch(report.owned, span) : 'its leader is not responding'
      return {
        id,
        from: span.from,
        to: span.to,
        leaderId: network.leaderOf(id),
        replicas: network.replicasOf(id),
        bytes: report?.bytes,
        problem: isSplit ? problem : undefined,
      }
    })
  }

  async describe(region: number): Promise<RegionReport> {
    const { router } = this.#options.commits
    return (
      await router.repeat(
        () => router.ask(region, { describe: {} }),
        () => DESCRIBE_MS,
      )
    ).report!
  }

  /**
   * Gives the keys of a region from `key` on to a new region, and returns its id. Throws REGION_EXISTS if a
   * region begins there.
   */
  async split(key: Buffer): Promise<number> {
    const { root } = this.#options
    if (key.length > 0) checkKeys({ key })
    const tried = new Set<number>()
    return this.#run('split', async map => {
      const { region, span } = map.ownerOf(key)
      if (span.from.equals(key)) throw new KvError('REGION_EXISTS', `region ${region}`)
      if (!root.machine.shard) await root.propose({ shard: {} })
      const spare = await this.#findSpare(map, tried)
      return { span: { ...span, from: key }, giver: region, receiver: spare }
    })
  }

  /**
   * Joins two neighbours, in any order. The one with the lower keys remains, and its id is returned. Throws
   * REGION_NOT_FOUND, or REGIONS_APART if they are no neighbours.
   */
  merge(one: number, other: number): Promise<number> {
    return this.#run('merge', async map => {
      const [left, right] = [indexOf(map, one), indexOf(map, other)].sort((a, b) => a - b)
      if (one === other) throw new KvError('REGIONS_APART', `region ${one} is listed twice`)
      if (right! - left! !== 1)
        throw new KvError('REGIONS_APART', `regions ${one} and ${other} are not adjacent`)
      const { region: giver, span } = map.pieces[right!]!
      return { span, giver, receiver: map.pieces[left!]!.region }
    })
  }

  /**
   * Gives a region other replicas, and resolves when they have caught up. Throws REGION_NOT_FOUND, or
   * REGION_NOT_MOVED with the reason, such as a broker that is down.
   */
  async move(region: number, brokerIds: readonly number[]): Promise<void> {
    indexOf(await this.#currentMap(), region)
    if (region === ROOT_REGION)
      throw new KvError('REGION_NOT_MOVED', 'region 0 has a replica on every broker')
    if (new Set(brokerIds).size < brokerIds.length)
      throw new KvError('REGION_NOT_MOVED', 'a broker is listed twice')
    await this.#options.network.move(region, brokerIds)
  }

  #run(
    kind: 'split' | 'merge',
    plan: (map: RegionMap) => Promise<{ span: KvSpan; giver: number; receiver: number }>,
  ) {
    const { commits, clock, random, logger } = this.#options
    return this.#mutex.run(async () => {
      for (let attempt = 1; ; attempt++) {
        const { span, giver, receiver } = await plan(await this.#currentMap())
        try {
          await migrateRange(commits, span, giver, receiver)
        } catch (error) {
          const isUndone = isKvError(error, 'WRONG_REGION', 'LOCKED', 'ABORTED', 'COMPACTED', 'NO_LEADER')
          if (isUndone && attempt < ATTEMPTS) {
            await pause(clock, random.below(attempt * RETRY_MS), 'kv-hand-over')
            continue
          }
          this.migrations.failed++
          const reason = `the regions ${giver} and ${receiver} report "${(error as Error).message}"; try again`
          throw isUndone ? new KvError('REGIONS_UNCHANGED', reason) : error
        }
        this.migrations[kind]++
        logger.info(
          { event: 'kv-handed-over', kind, from: giver, to: receiver },
          `region ${receiver} has taken over keys from region ${giver}`,
        )
        await this.#currentMap().catch(() => {}) // so that this broker routes by the new map at once
        return receiver
      }
    })
  }

  /**
   * Returns a region without keys, and creates one if necessary. A region that the map lacks may still own
   * keys, because the root has lost records. Those are never overwritten.
   */
  async #findSpare({ pieces }: RegionMap, tried: Set<number>): Promise<number> {
    const { network, commits } = this.#options
    const used = new Set([...tried, ...pieces.map(({ region }) => region)])
    for (let spare = 1; ; spare++) {
      if (used.has(spare)) continue
      await network.create(spare)
      const report = await this.describe(spare).catch(() => undefined)
      // If its leader does not answer, the next attempt takes another one.
      if (!report) tried.add(spare)
      const { generation } = commits.router
      if (!report || report.generation < generation || (report.generation === generation && !report.owned))
        return spare
    }
  }

  #currentMap(): Promise<RegionMap> {
    return this.#options.commits.router.refresh()
  }
}

function indexOf({ pieces }: RegionMap, region: number): number {
  const at = pieces.findIndex((piece: RegionPiece) => piece.region === region)
  if (at < 0) throw new KvError('REGION_NOT_FOUND', `region ${region}`)
  return at
}

/** Returns how the keys that a region owns differ from those that the map has for it. */
export function findMismatch(owned: KvSpan | undefined, mapped: KvSpan | undefined): string | undefined {
  if (owned && mapped ? contains(owned, mapped) && contains(mapped, owned) : owned === mapped)
    return undefined
  const quoted = (key: Buffer) => JSON.stringify(key.toString())
  const textOf = (span: KvSpan | undefined) =>
    span
      ? `the keys from ${quoted(span.from)} ${span.to?.length ? `to ${quoted(span.to)}` : 'on'}`
      : 'no keys'
  return (
    `it owns ${textOf(owned)}, but the map assigns it ${textOf(mapped)}: a handover is in progress, or a ` +
    'forced recovery has lost one'
  )
}
