/**
 * Writes the log lines about the cluster as a whole: who is the controller, and what became of the partitions
 * that a lost broker has led.
 *
 * A broker may lead thousands of partitions. When it is lost, the controller waits until they have other
 * leaders, and writes one line about all of them.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import type { LeaderTable } from '../links/leader-table.ts'
import { START_PATIENCE_MS } from '../links/peer-event-log.ts'
import { groupKey } from '../links/peer-frame.ts'
import { METADATA_LOG } from '../metadata/metadata-log.ts'
import type { Replica } from '../replica/replica.ts'
import { PartitionTally } from './partition-tally.ts'

/** Time between two looks at the partitions of a lost broker. */
const LOOK_MS = 1_000
/** Number of looks after which the partitions that still have no leader are reported. */
const LOOKS = 5

export interface QuorumEventLogOptions {
  nodeId: number
  leaders: LeaderTable
  clock: Clock
  logger: Logger
  /** Returns how many voters on the metadata can be reached, and how many there are. This node may be one. */
  reach: () => { readonly reached: number; readonly all: number }
  /** Returns whether this broker has metadata. The others can add it at any time while it waits. */
  hasJoined: () => boolean
  isRemoved: (nodeId: number) => boolean
}

export class QuorumEventLog {
  readonly #options: QuorumEventLogOptions
  readonly #timers = new Set<Timer>()
  #waitsFor: string | undefined
  #canReport = false
  /** Whether the log says that there is no controller. */
  #hasOutage = false
  /** Whether the log says that this node was removed. */
  #hasRemoval = false
  #hasEnded = false
  /** Returns whether a partition still exists. */
  isListed: (group: LogIdentity) => boolean = () => true

  constructor(options: QuorumEventLogOptions) {
    this.#options = options
    this.#after(START_PATIENCE_MS, () => {
      this.#canReport = true
      this.findRemoval()
      if (this.#waitsFor !== undefined) this.#reportWaiting()
      else if (this.#controllerId === undefined) this.#reportOutage()
    })
  }

  /** The reason why this broker has not finished its start, as the log words it. */
  get obstacle(): string {
    if (this.removal) return this.removal
    if (this.#waitsFor !== undefined && !this.#options.hasJoined()) return this.#waitsFor
    return this.#controllerId === undefined
      ? this.#outage.text
      : 'this node is catching up with the controller'
  }

  /** The text for the operator if this node was removed. Otherwise undefined. */
  get removal(): string | undefined {
    const { nodeId, isRemoved } = this.#options
    if (!isRemoved(nodeId)) return undefined
    return `node ${nodeId} was removed from the cluster. Stop it, or let it rejoin: loggerhead cluster remove --cancel ${nodeId}`
  }

  /** Called when the metadata has changed. Right after a start, it may have a removal that is long over. */
  findRemoval(): void {
    if (!this.#canReport || this.#hasEnded) return
    const { removal } = this
    if (removal && !this.#hasRemoval) this.#options.logger.warn({ event: 'node-removed' }, removal)
    this.#hasRemoval = removal !== undefined
  }

  /** Writes no more lines. */
  end(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
    this.#hasEnded = true
  }

  /** Called when this broker stops. `needed` has the replicas without which a majority is missing. */
  stops(needed: readonly Replica[]): void {
    this.end()
    if (needed.length === 0) return
    const partitions = new PartitionTally()
    for (const { identity, log } of needed)
      if (!identity.topicId.equals(METADATA_LOG.topicId)) partitions.add(log.folder)
    const metadata = partitions.count < needed.length
    const groups = [metadata && 'the metadata', partitions.count > 0 && partitions].filter(Boolean)
    const text = `stopping this node leaves ${groups.join(' and ')} without a majority. Writes to them will fail until it is back or other replicas have caught up. Keep its data directory: it may hold the only copy of some records`
    this.#options.logger.warn({ event: 'stop-loses-majority', metadata, partitions: partitions.count }, text)
  }

  /** Notes why this broker cannot join the cluster yet, or that it can. */
  waitsFor(reason: string | undefined): void {
    if (reason === this.#waitsFor) return
    this.#waitsFor = reason
    this.#reportWaiting()
  }

  /** Called when this broker has become the controller. */
  leads(): void {
    const { logger, nodeId } = this.#options
    this.#hasOutage = false
    if (this.#hasEnded) return
    logger.info({ event: 'controller', controller: nodeId }, 'this node is the controller')
  }

  /** Called when a broker is lost. `led` has the groups that it has led. */
  lost(nodeId: number, led: readonly LogIdentity[]): void {
    const metadata = groupKey(METADATA_LOG)
    const partitions = led.filter(group => groupKey(group) !== metadata)
    this.#after(LOOK_MS, () => this.#look(nodeId, partitions, 1))
  }

  #look(nodeId: number, partitions: readonly LogIdentity[], looks: number): void {
    const { leaders, nodeId: own } = this.#options
    const controllerId = this.#controllerId
    if (controllerId === undefined) this.#reportOutage()
    const leaderless = partitions.filter(group => !leaders.find(group) && this.isListed(group)).length
    if ((leaderless > 0 || controllerId === undefined) && looks < LOOKS)
      this.#after(LOOK_MS, () => this.#look(nodeId, partitions, looks + 1))
    else if (controllerId === own && partitions.length > 0)
      this.#reportLeaders(nodeId, partitions.length, leaderless)
  }

  #reportLeaders(node: number, partitions: number, leaderless: number): void {
    const { logger } = this.#options
    const fields = { event: 'leaders-lost', peer: node, partitions, leaderless }
    const led = `node ${node} led ${partitions === 1 ? '1 partition' : `${partitions} partitions`}`
    if (leaderless === 0) logger.info(fields, `${led}; other nodes have taken over`)
    else logger.warn(fields, `${led}; ${leaderless} of them now without a leader`)
  }

  get #controllerId(): number | undefined {
    return this.#options.leaders.find(METADATA_LOG)?.nodeId
  }

  get #outage(): { text: string; reached: number; all: number } {
    const { reached, all } = this.#options.reach()
    const obstacle =
      reached * 2 > all
        ? `but they have not elected one. ${reached < all ? 'Start the other voters, which may hold the only good copy. ' : ''}If most voters have lost their data directories, see loggerhead cluster recover --help`
        : 'but a majority is required'
    const text = `there is no controller: this node can reach ${reached} of ${all} voters, ${obstacle}`
    return { text, reached, all }
  }

  #reportOutage(): void {
    if (this.#hasOutage) return
    this.#hasOutage = true
    const { text, reached, all } = this.#outage
    this.#options.logger.warn({ event: 'no-controller', reached, all }, text)
    this.#awaitController()
  }

  /** Reports the next controller, unless it is this broker, which has said so. */
  #awaitController(): void {
    this.#after(LOOK_MS, () => {
      const controller = this.#controllerId
      if (!this.#hasOutage) return
      if (controller === undefined) {
        this.#awaitController()
        return
      }
      this.#hasOutage = false
      this.#options.logger.info({ event: 'controller', controller }, `node ${controller} is the controller`)
    })
  }

  #reportWaiting(): void {
    const reason = this.#waitsFor
    if (reason === undefined || !this.#canReport || this.#options.hasJoined()) return
    this.#options.logger.info({ event: 'cluster-waits', reason }, reason)
  }

  #after(ms: number, run: () => void): void {
    if (this.#hasEnded) return
    const timer = this.#options.clock.after(
      ms,
      () => {
        this.#timers.delete(timer)
        run()
      },
      'quorum-news',
    )
    this.#timers.add(timer)
  }
}
