/**
 * Sends the requests of one broker to the leaders of the regions.
 *
 * Invariants:
 * - A command is sent again only if it was certainly not carried out. A read is sent until its time is up.
 * - The broker has one question to the oracle under way. So the oracle's load grows with the brokers, and not
 *   with the requests.
 */

import { type Clock, pause } from '../../base/clock.ts'
import { coalesced } from '../../base/coalesced.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { KeyedSemaphore } from '../../base/semaphore.ts'
import { decodeStored, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { isKvError, KvError, type KvErrorName } from '../errors.ts'
import { encodeCommand, type NewKvCommand } from '../machine/command.ts'
import { RegionMap, ROOT_REGION } from '../machine/region-map.ts'
import { MAP_KEY } from '../mvcc/keys.ts'
import { BatchWindow } from '../replica/batch-window.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import {
  type GlobalKvState,
  type NewRegionRequest,
  type RegionNetwork,
  RegionRequest,
  RegionResponse,
  type RegionResult,
} from './messages.ts'
import { BATCH_BYTES } from './sequencer.ts'

export interface RegionRouterOptions {
  /** This broker's replica of the root. It has the map. */
  readonly root: RegionReplica
  readonly network: Pick<RegionNetwork, 'call'>
  readonly clock: Clock
}

/** Time after which a client's request has failed. */
export const ROUTER_TIMEOUT_MS = 7_000
/** A request of this size may contain hundreds of operations, so it is decoded and answered in its turn. */
export const LARGE_REQUEST_BYTES = 1 << 10
/** Time after which a question to the oracle is asked again. */
const ORACLE_MS = 1_500
/** A pause between two attempts grows to this time, and then is this share of the time since the first. */
const RETRY_MS = 20
const RETRY_SHARE = 0.05
/** Number of pages of long scans that a broker requests from a region at the same time. */
const SCANS_MAX = 8

/** The reasons for which a broker sends a request again. No client sees them. */
type RetryCause = 'wrong_region' | 'locked' | 'no_leader' | 'aborted'

const causes: Partial<Record<KvErrorName, RetryCause>> = {
  WRONG_REGION: 'wrong_region',
  LOCKED: 'locked',
  ABORTED: 'aborted',
  NO_LEADER: 'no_leader',
  NOT_CAPABLE: 'no_leader',
}

/** Returns the error of a step after a commit. NO_LEADER would tell the client that nothing has happened. */
export function afterCommit(error: unknown): unknown {
  return isKvError(error, 'NO_LEADER') ? new KvError('TIMED_OUT') : error
}

/** Returns a result, or throws its error. */
export function requireRegionResult(result: RegionResult): RegionResult {
  if (result.error) throw new KvError(result.error as KvErrorName)
  return result
}

export class RegionRouter {
  readonly #options: RegionRouterOptions
  /** Many requests can go on at the same moment, when they have waited for the same lock or response. */
  readonly turns: SchedulingGroup
  /** Shared by the regions that this broker leads, so that their batches share messages and syncs. */
  readonly stampWindow: BatchWindow
  readonly retries: Record<RetryCause, number> = { wrong_region: 0, locked: 0, no_leader: 0, aborted: 0 }
  #map = { name: '', value: RegionMap.decode(undefined) }
  #newest = { generation: 0, revision: 0 }
  /** The revisions that the callers of the next question want. */
  #wanted = { count: 0, above: 0 }
  readonly #sharedAskOracle = coalesced(() => this.#askOracle())
  readonly #sendWindow: BatchWindow
  /** The commands of the open window, for each region. */
  readonly #batches = new Map<number, { commands: Buffer[]; bytes: number; sent: Promise<RegionResponse> }>()
  readonly #scans = new KeyedSemaphore<number>(SCANS_MAX)
  isClosed = false

  constructor(options: RegionRouterOptions) {
    this.#options = options
    this.turns = new SchedulingGroup(options.clock, 'background')
    this.stampWindow = new BatchWindow(options.clock)
    this.#sendWindow = new BatchWindow(options.clock)
  }

  /** 0 if the store has no regions. */
  get generation(): number {
    return this.#options.root.machine.shard?.generation ?? 0
  }

  /** The newest revision of which this broker has heard. */
  get revision(): number {
    const { generation, revision } = this.#newest
    return Math.max(generation === this.generation ? revision : 0, this.#options.root.machine.revision)
  }

  observe(revision: number, generation = this.generation): void {
    if (generation === this.generation)
      this.#newest = { generation, revision: Math.max(this.revision, revision) }
  }

  /** The map as it was last read. */
  get lastMap(): RegionMap {
    return this.#map.value
  }

  /** Returns the map of this broker's replica. */
  async map(): Promise<RegionMap> {
    const { machine } = this.#options.root
    const name = `${this.generation} ${machine.shard?.mapRevision}`
    if (name !== this.#map.name)
      this.#map = { name, value: RegionMap.decode(await machine.atOnce(async engine => engine.get(MAP_KEY))) }
    return this.#map.value
  }

  /** Returns the map with all hand-overs that were decided before the call. */
  async refresh(): Promise<RegionMap> {
    await this.#options.root.whenCurrent()
    return this.map()
  }

  /** Returns the newest revision: no write with a higher one was answered before the call. */
  now(): Promise<GlobalKvState> {
    return this.#sharedAskOracle()
  }

  /** Returns the last of some new revisions, which are all above one. */
  async take(count: number, above = 0): Promise<number> {
    const wanted = this.#wanted
    wanted.above = Math.max(wanted.above, above)
    wanted.count += count
    const upTo = wanted.count
    return (await this.#sharedAskOracle()).revision - wanted.count + upTo
  }

  /**
   * Runs `attempt` until it is no longer refused for a reason that time mends. That includes a missing
   * leader: a transaction that waited for one inside its call would keep its locks in the other regions.
   */
  async repeat<T>(attempt: () => Promise<T>, timeoutMs = () => ROUTER_TIMEOUT_MS): Promise<T> {
    const { clock } = this.#options
    const { generation } = this
    for (let [began, count] = [clock.mono(), 0]; ; count++) {
      try {
        return await attempt()
      } catch (error) {
        const cause = error instanceof KvError ? causes[error.error] : undefined
        if (this.isClosed && cause) throw new KvError('STOPPED')
        if (!cause) throw error
        this.retries[cause]++
        if (clock.mono() - began >= timeoutMs())
          throw new KvError(cause === 'no_leader' ? 'NO_LEADER' : 'TIMED_OUT')
        if (cause === 'wrong_region') await this.refresh()
        // A snapshot has replaced the store, so the revisions of this request mean nothing any more.
        if (generation !== this.generation) throw new KvError('LEADER_CHANGED')
        const pauseMs = Math.max(Math.min(count + 1, RETRY_MS), (clock.mono() - began) * RETRY_SHARE)
        if (cause === 'no_leader' || count > 0) await pause(clock, Math.floor(pauseMs), 'kv-region-retry')
      }
    }
  }

  /** Sends a request once. */
  async call(
    region: number,
    request: NewRegionRequest,
    timeoutMs = ROUTER_TIMEOUT_MS,
  ): Promise<RegionResponse> {
    if (this.isClosed) throw new KvError('STOPPED')
    const encoded = encodeMessage(RegionRequest, { ...request, generation: this.generation })
    return decodeStored(RegionResponse, await this.#options.network.call(region, encoded, timeoutMs))
  }

  /** Like `call`, for a request that changes nothing. So `repeat` may send it again if it has no answer. */
  ask(region: number, request: NewRegionRequest, timeoutMs?: number): Promise<RegionResponse> {
    return this.call(region, request, timeoutMs).catch(error => {
      const isLost = !this.isClosed && isKvError(error, 'TIMED_OUT', 'LEADER_CHANGED', 'STOPPED')
      throw isLost ? new KvError('NO_LEADER') : error
    })
  }

  /**
   * Runs the read of a further page of a region. Long scans wait for each other here, where no timeout runs.
   * On the leader, they would delay the small reads, and time out. Only a first page can wait for a lock.
   */
  continueScan<T>(region: number, read: () => Promise<T>): Promise<T> {
    return this.#scans.run(region, read)
  }

  encode(command: NewKvCommand): Buffer {
    return encodeCommand({ ...command, generation: this.generation })
  }

  /** Lets the leader of a region stamp and append a command. The commands of a window travel together. */
  async propose(region: number, command: NewKvCommand | Buffer): Promise<RegionResult> {
    const encoded = Buffer.isBuffer(command) ? command : this.encode(command)
    const gathered = this.#sendWindow.join()
    let batch = this.#batches.get(region)
    if (!batch || batch.bytes >= BATCH_BYTES) {
      const commands: Buffer[] = []
      const send = () => {
        if (this.#batches.get(region)?.commands === commands) this.#batches.delete(region)
        return this.call(region, { commands })
      }
      batch = { commands, bytes: 0, sent: gathered.then(send) }
      this.#batches.set(region, batch)
    }
    batch.bytes += encoded.length
    const at = batch.commands.push(encoded) - 1
    return (await batch.sent).results[at]!
  }

  /** Like `propose`. The command waits for a lock in its way, unless that is older than `yieldsBelow`. */
  async proposeAfterLocks(
    region: number,
    command: Buffer,
    age: number,
    yieldsBelow = 0,
  ): Promise<RegionResult> {
    const first = await this.propose(region, command)
    if (first.error !== 'LOCKED' || first.result!.blockerAge < yieldsBelow) return first
    this.retries.locked++
    return (await this.call(region, { patient: { command, age, yieldsBelow } })).results[0]!
  }

  async #askOracle(): Promise<GlobalKvState> {
    const take = this.#wanted
    this.#wanted = { count: 0, above: 0 }
    const { generation } = this
    const { now } = await this.repeat(
      () => this.ask(ROOT_REGION, { take }, ORACLE_MS),
      () => 3 * ORACLE_MS,
    )
    this.observe(now!.revision, generation)
    return now!
  }
}
