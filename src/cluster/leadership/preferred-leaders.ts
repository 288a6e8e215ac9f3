/**
 * Lets partitions return to their preferred leader, which is the broker of their first replica.
 *
 * While a broker is away, others lead its partitions. Without a return, they would keep this load after the
 * broker is back. Partitions return when a client asks for it, and when their preferred leader has been in
 * sync for some time. A broker that keeps failing thus gets none. Nor does one whose disk is full or slow,
 * or whose replica is corrupt.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import { type Clock, pause } from '../../base/clock.ts'
import type { LeaderClaim } from '../links/leader-table.ts'
import { groupKey } from '../links/peer-frame.ts'
import { type MetadataImage, nodesOf } from '../metadata/metadata-image.ts'
import type { PatchPeers } from '../replica/patch-peers.ts'
import type { Replicas } from '../replica/replicas.ts'
import type { DiskHealthMonitor } from './disk-health-monitor.ts'

export interface PreferredLeadersOptions {
  nodeId: number
  metadata: MetadataImage
  replicas: Replicas
  disks: Pick<DiskHealthMonitor, 'mayTakeOver'>
  patchPeers: Pick<PatchPeers, 'allDamagedIn'>
  clock: Clock
  tasks: BackgroundTasks
  /** Returns how long a preferred leader must be in sync, or null if only clients ask for returns. */
  returnMs: () => number | null
}

/** Number of partitions that return at the same time. Clients have to find the new leader of each. */
const BATCH = 100
/** Maximum time to wait until the partitions of a batch have returned, plus four round trips. */
const BATCH_MS = 2_000
const STEP_MS = 5
/** The longest and the shortest time between two looks at the partitions that this broker leads. */
const CHECK_MS_MAX = 5_000
const CHECK_MS_MIN = 250

export class PreferredLeaders {
  readonly #options: PreferredLeadersOptions
  /** Since when the preferred leader of each partition that this broker leads for it has been in sync. */
  #inSyncSince = new Map<string, number>()
  readonly #task: BackgroundTask

  constructor(options: PreferredLeadersOptions) {
    this.#options = options
    const everyMs = () => Math.min(CHECK_MS_MAX, Math.max(CHECK_MS_MIN, options.returnMs() ?? Infinity))
    this.#task = options.tasks.start('preferred-leaders', { everyMs }, () => this.restore(this.#findDue()))
  }

  close(): void {
    this.#task.stop()
  }

  /**
   * Lets the preferred leaders of some partitions take over, as far as they are in sync. Resolves when all of
   * them lead, or after some time.
   */
  async restore(claims: readonly LeaderClaim[]): Promise<void> {
    const due = this.#findDisplaced(claims)
    for (let at = 0; at < due.length && !this.#task.isStopped; at += BATCH) {
      const batch = due.slice(at, at + BATCH)
      for (const [preferred, some] of Map.groupBy(batch, one => one.preferred)) {
        const wanted = some.map(({ claim }) => claim)
        this.#options.replicas.transfers.ask(wanted, preferred)
      }
      await this.#whenLed(batch)
    }
  }

  /** Returns the partitions of this broker whose preferred leaders have been in sync for long enough. */
  #findDue(): LeaderClaim[] {
    const { clock, replicas, nodeId } = this.#options
    const [now, returnMs] = [clock.mono(), this.#options.returnMs()]
    const before = this.#inSyncSince
    this.#inSyncSince = new Map()
    if (returnMs === null) return []
    return this.#findDisplaced(replicas.leaders.ledBy(nodeId)).flatMap(({ claim, preferred }) => {
      const key = `${groupKey(claim.group)} ${preferred}`
      const since = before.get(key) ?? now
      this.#inSyncSince.set(key, since)
      return now - since >= returnMs ? claim : []
    })
  }

  /** Returns the partitions whose preferred leader is in sync and could lead, but does not. */
  #findDisplaced(claims: readonly LeaderClaim[]): { claim: LeaderClaim; preferred: number }[] {
    return claims
      .map(claim => ({ claim, preferred: this.#preferredOf(claim) }))
      .filter(({ claim, preferred }) => preferred !== claim.nodeId && claim.inSync.includes(preferred))
      .filter(({ claim, preferred }) => this.#options.disks.mayTakeOver(claim, preferred))
      .filter(({ claim, preferred }) => this.#options.replicas.canServe(claim.group, preferred))
      .filter(
        ({ claim, preferred }) => !this.#options.patchPeers.allDamagedIn(claim.group).includes(preferred),
      )
  }

  async #whenLed(batch: readonly { claim: LeaderClaim; preferred: number }[]): Promise<void> {
    const { clock, replicas } = this.#options
    const deadline = clock.mono() + BATCH_MS + 4 * replicas.roundTripMs
    const isLed = ({ claim, preferred }: (typeof batch)[number]) =>
      replicas.leaders.find(claim.group)?.nodeId === preferred
    while (!batch.every(isLed) && clock.mono() < deadline && !this.#task.isStopped)
      await pause(clock, STEP_MS, 'await-preferred-leader')
  }

  /**
   * Returns the id of the broker that is preferred. Returns −1 for the metadata log, for deleted topics, and
   * if the replica of that broker waits to be replaced.
   */
  #preferredOf({ group }: LeaderClaim): number {
    const { metadata } = this.#options
    const topicId = group.topicId.toString('base64url')
    const image = metadata.findTopicById(topicId)?.partitions[group.partition]
    const nodeId = image && nodesOf(image)[0]
    const voter = image?.voters.find(one => one.nodeId === nodeId)
    return voter && !metadata.isDamaged(voter, topicId, group.partition) ? voter.nodeId : -1
  }
}
