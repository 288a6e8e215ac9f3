/**
 * Watches how much room the store has, and raises the alarm NOSPACE when there is none.
 *
 *     the store has reached its quota   the alarm stays until a user ends it, as in etcd
 *     the disk is nearly full           the alarm ends when the disk has room again
 *
 * Only the disk of the leader counts. Without the others, the store goes on as long as a majority has room.
 */

import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import { KvError } from '../errors.ts'
import type { KvLimits } from '../limits.ts'
import { AlarmType, isOutOfSpace } from '../machine/alarms.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import { KvSize } from './kv-size.ts'

export interface KvSpaceMonitorOptions {
  region: RegionReplica
  limits: KvLimits
  clock: Clock
  tasks: BackgroundTasks
  /** The number of this node in alarms. */
  memberId: bigint
  /** Returns whether the disk has only its reserve left. */
  isDiskFull: () => boolean
  /** Called when a write is refused because the disk is full. */
  onDiskFull: () => void
}

const ROUND_MS = 1_000

export class KvSpaceMonitor {
  readonly #options: KvSpaceMonitorOptions
  readonly size: KvSize
  readonly #task: BackgroundTask
  #isRaising = false

  constructor(options: KvSpaceMonitorOptions) {
    this.#options = options
    this.size = new KvSize(options.region, options.clock, options.limits.max.quota)
    this.#task = options.tasks.start('kv-space', { everyMs: ROUND_MS }, () => this.#round())
  }

  /**
   * Throws if there is no room for a command that adds about this number of bytes. Each region counts the
   * bytes of a routed command itself.
   */
  async require(bytes: number, isRouted = false): Promise<void> {
    const { region, limits, isDiskFull, onDiskFull } = this.#options
    const { machine } = region
    // Another node may have ended the alarm.
    if (isOutOfSpace(machine.alarms)) await region.whenCurrent()
    const alarm = machine.alarms.find(one => one.alarm === AlarmType.NO_SPACE)
    if (alarm?.isTemporary || (region.isLeading && isDiskFull())) {
      onDiskFull()
      throw new KvError('NO_SPACE')
    }
    const isFull = !alarm && !isRouted && !this.size.add(bytes)
    if (isFull) this.#change({ isRaised: true, isTemporary: false })
    if (isFull || alarm) limits.refuse('quota', 'NO_SPACE')
  }

  close(): void {
    this.#task.stop()
  }

  /** Keeps the temporary alarms in step with the disk of the leader. */
  #round(): void {
    const { region, memberId, isDiskFull } = this.#options
    if (!region.isLeading) return
    const { alarms } = region.machine
    if (isDiskFull() && !isOutOfSpace(alarms)) this.#change({ isRaised: true, isTemporary: true })
    // A former leader may have raised an alarm that it can no longer end.
    const old = alarms.find(one => one.isTemporary && (one.memberId !== memberId || !isDiskFull()))
    if (old) this.#change({ isRaised: false, isTemporary: true }, old.memberId)
  }

  #change(change: { isRaised: boolean; isTemporary: boolean }, memberId = this.#options.memberId): void {
    if (this.#isRaising) return
    this.#isRaising = true
    const alarm = { ...change, memberId, alarm: AlarmType.NO_SPACE }
    this.#options.region
      .propose({ alarm })
      .catch(() => {}) // the next refusal or the next round tries again
      .finally(() => {
        this.#isRaising = false
      })
  }
}
