/**
 * Keeps the nodes of a cluster running on this machine, one process for each node.
 *
 * - If a node ends, the supervisor starts it again. The time between two starts grows while the node does not
 *   run for long. A node that a user of the console has killed stays down until `Outages` starts it.
 * - If a node refuses to start before the cluster was ready, for example because its port is in use, all
 *   nodes are stopped. Trying again would not help, and the user is still there to read the reason.
 */
import { backoffMs } from '../../base/backoff.ts'
import { type Clock, interruptiblePause } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { BrokerState, ControlledBroker } from '../../services/outages.ts'
import type { ReadyAddresses } from '../start-log.ts'

/** The addresses of a node that is ready. */
export type NodeAddresses = Omit<ReadyAddresses, 'data'>

/** Receives the reports of a node that runs. */
export interface NodeReports {
  ready(places: NodeAddresses): void
  /** Receives a line that the node has written to standard error. */
  complain(line: string): void
}

/** The process of a node. */
export interface NodeProcess {
  readonly ended: Promise<{ readonly code: number | null; readonly signal: string | null }>
  stop(): void
  kill(): void
  readonly setFrozen?: ((isFrozen: boolean) => void) | undefined
}

export interface SupervisorOptions {
  nodeIds: readonly number[]
  startNode(nodeId: number, reports: NodeReports): NodeProcess
  clock: Clock
  logger: Logger
}

/** The reason why a node did not start, as it has written it to standard error. */
export interface NodeStartFailure {
  readonly lines: readonly string[]
  readonly exitCode: number
}

const BACKOFF = { minMs: 500, maxMs: 30_000 }
/** A node that has run for this long is started again after the shortest pause. */
const STEADY_MS = 60_000
/** The number of lines that are kept from a node that is starting, in case it refuses to start. */
const LINES_MAX = 100

export class Supervisor {
  readonly #ready = Promise.withResolvers<readonly NodeAddresses[]>()
  readonly #refused = Promise.withResolvers<NodeStartFailure>()
  /** Resolves with the addresses of all nodes when each of them has been ready. */
  readonly ready = this.#ready.promise
  /** Resolves if a node refuses to start before the cluster was ready. */
  readonly refused = this.#refused.promise
  readonly #options: SupervisorOptions
  readonly #places = new Map<number, NodeAddresses>()
  readonly #processes = new Map<number, NodeProcess>()
  /** Functions that end the pauses before the next start of a node. */
  readonly #pauses = new Set<() => void>()
  readonly #states = new Map<number, BrokerState>()
  /** The nodes that were ended on purpose. Each starts again when its promise resolves. */
  readonly #holds = new Map<number, PromiseWithResolvers<void>>()
  readonly #runs: readonly Promise<void>[]
  #isStopping = false

  constructor(options: SupervisorOptions) {
    this.#options = options
    this.#runs = options.nodeIds.map(nodeId => this.#keepRunning(nodeId))
  }

  /** The addresses of the nodes that run now. */
  get places(): NodeAddresses[] {
    const running = this.#options.nodeIds.filter(nodeId => this.#states.get(nodeId) === 'running')
    return running.flatMap(nodeId => this.#places.get(nodeId) ?? [])
  }

  /** Returns a node as the console controls it. */
  controlled(nodeId: number): ControlledBroker {
    const node = this.#processes.get(nodeId)
    const enter = (state: BrokerState, act: () => void) => () => {
      this.#states.set(nodeId, state)
      act()
    }
    const hold = () => this.#holds.set(nodeId, Promise.withResolvers())
    const release = () => this.#holds.get(nodeId)?.resolve()
    return {
      nodeId,
      state: this.#states.get(nodeId) ?? 'starting',
      consolePort: this.#places.get(nodeId)?.http[0]?.port,
      kill: enter('down', () => {
        hold()
        node?.kill()
      }),
      start: enter('starting', release),
      restart: enter('starting', () => {
        hold()
        release()
        node?.stop()
      }),
      freeze: node?.setFrozen && enter('frozen', () => node.setFrozen!(true)),
      resume: node?.setFrozen && enter('running', () => node.setFrozen!(false)),
    }
  }

  /** Stops all nodes gracefully. Resolves when their processes have ended. */
  async stop(): Promise<void> {
    this.#isStopping = true
    for (const node of this.#processes.values()) node.stop()
    for (const end of this.#pauses) end()
    for (const hold of this.#holds.values()) hold.resolve()
    await Promise.all(this.#runs)
  }

  /** Ends all processes immediately. */
  kill(): void {
    this.#isStopping = true
    for (const node of this.#processes.values()) node.kill()
  }

  async #keepRunning(nodeId: number): Promise<void> {
    const { clock, logger } = this.#options
    let restarts = 0
    while (!this.#isStopping) {
      const startedAt = clock.mono()
      const end = await this.#runOnce(nodeId)
      if (this.#isStopping || end === 'refused') return
      if (this.#holds.has(nodeId)) {
        await this.#holds.get(nodeId)!.promise
        this.#holds.delete(nodeId)
        continue
      }
      this.#states.set(nodeId, 'starting')
      if (clock.mono() - startedAt > STEADY_MS) restarts = 0
      const pauseMs = backoffMs(restarts++, BACKOFF)
      const fields = { event: 'node-ended', node: nodeId, pauseMs }
      logger.warn(fields, `node ${nodeId} exited (${end}); restarting it in ${pauseMs / 1_000} s`)
      await interruptiblePause(this.#options.clock, pauseMs, 'node-restart', this.#pauses)
    }
  }

  /** Runs a node until its process ends. Returns how it ended, or `refused` if the cluster cannot start. */
  async #runOnce(nodeId: number): Promise<string> {
    const { logger, startNode } = this.#options
    const complaint = (line: string) =>
      logger.warn({ event: 'node-message', node: nodeId }, `node ${nodeId}: ${line}`)
    const lines: string[] = []
    let isReady = false
    const node = startNode(nodeId, {
      ready: places => {
        isReady = true
        for (const line of lines.splice(0)) complaint(line)
        this.#markReady(nodeId, places)
      },
      complain(line) {
        if (isReady) complaint(line)
        else if (lines.length < LINES_MAX) lines.push(line)
      },
    })
    this.#processes.set(nodeId, node)
    const { code, signal } = await node.ended
    this.#processes.delete(nodeId)
    if (this.#isStopping) return 'stopped'
    if (!isReady && code !== null && !this.#wasReady) {
      this.#isStopping = true
      this.#refused.resolve({ lines, exitCode: code || 1 })
      return 'refused'
    }
    for (const line of lines) complaint(line)
    return signal ?? `exit code ${code}`
  }

  get #wasReady(): boolean {
    return this.#places.size === this.#options.nodeIds.length
  }

  #markReady(nodeId: number, places: NodeAddresses): void {
    const wasReady = this.#wasReady
    const isKnown = this.#places.has(nodeId)
    this.#places.set(nodeId, places)
    this.#states.set(nodeId, 'running')
    if (isKnown) {
      this.#options.logger.info({ event: 'node-ready', node: nodeId }, `node ${nodeId} is ready again`)
    }
    if (!wasReady && this.#wasReady) {
      this.#ready.resolve(this.#options.nodeIds.map(id => this.#places.get(id)!))
    }
  }
}
