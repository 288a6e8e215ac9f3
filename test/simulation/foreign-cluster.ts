/**
 * A second cluster with the same names and settings as the simulated one. It runs first, and its
 * folders remain. Later, an operator starts a node with one of them by mistake.
 */
import { silentLogger } from '../../src/base/logger.ts'
import type { Random } from '../../src/base/random.ts'
import { type Broker, startBroker } from '../../src/broker/broker.ts'
import type { Config } from '../../src/settings/load.ts'
import { ForeignFolderError } from '../../src/storage/directory/data-folder.ts'
import { SimulatedHost, type Simulation } from '../support/harness/simulation/simulation.ts'

export class ForeignCluster {
  readonly #hosts: ReadonlyMap<number, SimulatedHost>
  readonly #random: Random
  readonly #configOf: (nodeId: number) => Config
  #running: number | undefined
  #starts = 0

  /** `names` has the name of the machine of each node. */
  constructor(
    simulation: Simulation,
    names: ReadonlyMap<number, string>,
    configOf: (nodeId: number) => Config,
  ) {
    this.#hosts = new Map(Array.from(names, ([id, name]) => [id, new SimulatedHost(simulation, name)]))
    this.#random = simulation.random.fork('foreign cluster')
    this.#configOf = configOf
  }

  /** Founds the cluster, and ends its processes. */
  async found(): Promise<void> {
    await Promise.all(Array.from(this.#hosts.keys(), nodeId => this.#start(nodeId)))
    for (const host of this.#hosts.values()) host.kill()
  }

  /** Starts a node in the place of one that is down. It may only wait, or be refused. */
  intrude(nodeId: number, fail: (text: string) => void): void {
    this.#running = nodeId
    this.#start(nodeId).then(
      () => fail(`node ${nodeId} has started with a foreign folder`),
      error => {
        if (!(error instanceof ForeignFolderError))
          fail(`the foreign node ${nodeId} has ended: ${error.stack}`)
        this.leave(nodeId)
      },
    )
  }

  /** Ends the foreign node if it has this id. */
  leave(nodeId: number): void {
    if (this.#running !== nodeId) return
    this.#running = undefined
    this.#hosts.get(nodeId)!.kill()
  }

  #start(nodeId: number): Promise<Broker> {
    // A machine of the same name would draw the same ids.
    const random = this.#random.fork(`start ${++this.#starts}`)
    const world = { ...this.#hosts.get(nodeId)!.boot(), random }
    return startBroker({ ...world, config: this.#configOf(nodeId), logger: silentLogger })
  }
}
