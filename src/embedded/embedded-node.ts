/**
 * One broker of an embedded cluster. It can be killed or stopped, and started again with its data and on the
 * same port.
 */

import type { BrokerDeclaration } from '../apply/broker-declaration.ts'
import { UnsyncedDisk } from '../base/disks/unsynced-disk.ts'
import type { Logger } from '../base/logger.ts'
import type { MemoryNetwork } from '../base/memory/memory-network.ts'
import type { World } from '../base/world.ts'
import { KafkaError } from '../protocol/errors.ts'
import { type ServedBroker, startServedBroker } from '../server/served-broker.ts'
import type { BrokerState, ControlledBroker, OutageControl } from '../services/outages.ts'
import type { Config } from '../settings/load.ts'
import { skipsSyncsLocally } from '../settings/load.ts'
import { type NodePorts, peerHostOf } from './cluster-options.ts'
import { type EmbeddedBroker, LiveBroker } from './embedded-broker.ts'
import { KillableWorld } from './killable-world.ts'
import type { LiveKeyValues } from './kv/key-values.ts'
import type { LiveNode, LiveNodes } from './live-nodes.ts'
import type { ResetGaps } from './reset/reset-gaps.ts'

export interface EmbeddedNodeOptions {
  readonly id: number
  readonly ports: NodePorts
  readonly world: World
  readonly logger: Logger
  /** The certificate that clients must trust, if they connect with TLS. */
  readonly authority: string | undefined
  /** The key-value store of the cluster. */
  readonly kv: LiveKeyValues<string>
  readonly gaps: ResetGaps
  readonly declared: BrokerDeclaration | undefined
  readonly outages: OutageControl
  /** The network between the brokers. */
  readonly peers: MemoryNetwork
  configOf(ports: NodePorts): Config
}

/** A broker from its start to its end. */
interface Run {
  readonly world: KillableWorld
  /** Resolves when the broker accepts clients. */
  readonly started: Promise<ServedBroker>
  served?: ServedBroker
  embedded?: LiveBroker
  /** The broker as operations on the whole cluster use it. */
  node?: LiveNode
}

export class EmbeddedNode {
  readonly id: number
  readonly #options: EmbeddedNodeOptions
  readonly #nodes: LiveNodes
  readonly #reset: EmbeddedBroker['reset']
  /** The ports stay the same when the broker starts again. */
  #ports: NodePorts
  /** The broker that runs or starts now. */
  #run: Run | undefined
  /** A broker that is being stopped. The next one starts when it has ended. */
  #stopping: Run | undefined
  #ended: Promise<void> = Promise.resolve()

  /** `nodes` are all brokers of the cluster, and `reset` resets all of them. */
  constructor(options: EmbeddedNodeOptions, nodes: LiveNodes, reset: EmbeddedBroker['reset']) {
    this.id = options.id
    this.#options = options
    this.#nodes = nodes
    this.#reset = reset
    this.#ports = options.ports
  }

  /** The broker, while it runs and accepts clients. */
  get embedded(): LiveBroker | undefined {
    return this.#run?.embedded
  }

  /** The broker for operations on the cluster. While it is being stopped, it may still lead partitions. */
  get running(): LiveNode | undefined {
    return (this.#run ?? this.#stopping)?.node
  }

  /**
   * The reason why the broker is not ready. Undefined if it is ready, does not accept clients, or cannot
   * become ready by itself.
   */
  get waitsFor(): string | undefined {
    const readiness = this.#run?.served?.broker.readiness
    return readiness?.needsOperator ? undefined : readiness?.reason
  }

  /** Whether the broker runs or is starting. */
  get isUp(): boolean {
    return this.#run !== undefined
  }

  /** The broker as the console controls it. */
  get controlled(): ControlledBroker {
    const begin = (work: Promise<void>) =>
      void work.catch(error =>
        this.#options.logger.warn({ event: 'node-message' }, `a console action failed: ${error}`),
      )
    return {
      nodeId: this.id,
      state: this.#state,
      consolePort: this.#ports.http,
      kill: () => begin(this.kill()),
      start: () => begin(this.start()),
      // The next run waits for the end of this one.
      restart: () => begin(Promise.all([this.stop(), this.start()]).then(() => {})),
      freeze: () => this.#run?.world.freeze(),
      resume: () => this.#run?.world.resume(),
    }
  }

  get #state(): BrokerState {
    if (!this.#run) return 'down'
    if (this.#run.world.isFrozen) return 'frozen'
    return this.#run.served && this.waitsFor === undefined ? 'running' : 'starting'
  }

  /** Starts the broker, unless it runs. Resolves when it accepts clients. */
  async start(): Promise<void> {
    this.#run ??= this.#begin()
    await this.#run.started
  }

  /** Stops the broker as SIGTERM does: it hands over what it leads, and answers the requests in progress. */
  async stop(): Promise<void> {
    const run = this.#run
    this.#run = undefined
    if (run) {
      run.world.resume()
      this.#stopping = run
      this.#ended = this.#close(run)
    }
    await this.#ended
  }

  /** Ends the broker as kill -9 does, even if it is being stopped. */
  async kill(): Promise<void> {
    const runs = [this.#run, this.#stopping].filter(run => run !== undefined)
    this.#run = undefined
    if (runs.length > 0) this.#ended = Promise.all(runs.map(run => this.#end(run))).then(() => {})
    await this.#ended
  }

  #begin(): Run {
    const { world: outside, peers, logger, configOf } = this.#options
    const world = new KillableWorld(outside)
    const start = async () => {
      await world.outlive(this.#ended, () => killed(this.id))
      const peerNetwork = peers.host(peerHostOf(this.id), world.clock)
      const config = configOf(this.#ports)
      const disk = skipsSyncsLocally(config) ? new UnsyncedDisk(world.disk) : world.disk
      return startServedBroker({
        config,
        isEmbedded: true,
        ...world,
        disk,
        peerNetwork,
        outages: this.#options.outages,
        declared: this.#options.declared,
        logger,
        pastTopics: this.#nodes.pastTopics,
      })
    }
    const run: Run = { world, started: world.outlive(start(), () => killed(this.id)) }
    run.started.then(
      served => this.#ready(run, served),
      () => this.#fail(run),
    )
    return run
  }

  #ready(run: Run, served: ServedBroker): void {
    const { context } = served.broker
    run.served = served
    run.embedded = new LiveBroker(
      served,
      this.#nodes,
      { reset: this.#reset, close: () => this.stop() },
      this.#options,
    )
    run.node = {
      context,
      use: served.use,
      history: served.broker.history,
      resetServices: served.resetServices,
      whileRunning: work => run.world.outlive(work, () => killed(this.id)),
    }
    const services = Object.entries(served.ports).map(([name, [address]]) => [name, address?.port])
    this.#ports = {
      clients: run.embedded.port,
      services: Object.fromEntries(services),
      http: served.http[0]?.port,
    }
  }

  /** Removes what is left of a broker that could not start. */
  #fail(run: Run): void {
    if (this.#run !== run) return
    this.#run = undefined
    this.#ended = this.#end(run)
  }

  async #close(run: Run): Promise<void> {
    run.embedded?.faults.clear()
    try {
      if (run.served) await run.world.outlive(run.served.close(), () => killed(this.id))
    } catch (error) {
      // A broker that was killed in the meantime has ended too.
      if (!run.world.isKilled) throw error
    } finally {
      await this.#end(run)
    }
  }

  async #end(run: Run): Promise<void> {
    const ending = run.world.kill()
    this.#options.peers.kill(peerHostOf(this.id))
    await ending
    if (this.#stopping === run) this.#stopping = undefined
  }
}

function killed(id: number): KafkaError {
  return new KafkaError('NOT_LEADER_OR_FOLLOWER', `node ${id} was killed`)
}
