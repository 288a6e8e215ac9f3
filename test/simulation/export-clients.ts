/** The parts that the clients of a volume and those of a file system share in a simulated cluster. */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import type { BlobLog, BlobMachine } from '../../src/blob-log/blob-log.ts'
import { KafkaError } from '../../src/protocol/errors.ts'
import { EVERYBODY, NBD_PORT, NFS_PORT } from '../support/export-scene.ts'
import { BlobWatch, type Until } from './blob-watch.ts'
import type { ClusterNodes } from './cluster-nodes.ts'
import { FAULTS_MS, type Fault } from './fault-plan.ts'
import type { Simulation } from './simulation.ts'

export const EXPORT_SETTINGS = {
  'loggerhead.volumes.listeners': `nbd://0.0.0.0:${NBD_PORT}`,
  'loggerhead.files.listeners': `nfs://0.0.0.0:${NFS_PORT}`,
}
/** The clients work for longer than the faults and a lease last. */
const RUN_MS = 2.5 * FAULTS_MS
export const NO_ANSWER = 'no answer'

export interface ExportStage {
  readonly simulation: Simulation
  readonly nodes: ClusterNodes
  readonly random: Random
  readonly faults: readonly Fault[]
  fail(text: string): void
}

export abstract class ExportClients<Machine extends BlobMachine> {
  abstract readonly counts: { written: number }
  readonly topic: string
  protected readonly stage: ExportStage
  protected readonly watch: BlobWatch
  readonly #service: string
  readonly #shape: object
  #endsAt = Infinity

  /** The name of the export is `x`. `shape` goes to its command `initialize`. */
  constructor(stage: ExportStage, service: string, prefix: string, shape = {}) {
    this.topic = `${prefix}x`
    this.stage = stage
    this.watch = new BlobWatch(stage.simulation, stage.nodes, this.topic)
    this.#service = service
    this.#shape = shape
  }

  /** Checks the history. Then deletes everything, and checks that it is gone for good. */
  abstract finish(until: Until): Promise<void>
  /** Starts the clients, which go on while `isRunning`. */
  protected abstract play(): Promise<unknown>[]

  async start(): Promise<void> {
    await this.insist(async () => {
      const logs = await this.#logs()
      const log = (await logs.find('x')) ?? (await logs.create('x'))
      await log.write('initialize', { rules: EVERYBODY, ...this.#shape } as never).catch(error => {
        if (error.code !== 'AlreadyExists') throw error
      })
    })
  }

  async run(): Promise<void> {
    const { random } = this.stage
    this.#endsAt = this.now + RUN_MS
    if (random.below(2) === 0) void this.pause(FAULTS_MS).then(() => this.watch.loseIndex(random))
    await Promise.all(this.play())
  }

  protected get now(): number {
    return this.stage.nodes.clock.mono()
  }

  protected get isRunning(): boolean {
    return this.now < this.#endsAt
  }

  /** Returns the blob log as some broker reaches it. */
  protected async log(): Promise<BlobLog<Machine>> {
    return (await (await this.#logs()).find('x'))!
  }

  /** Returns the network of a client's machine, and the address of some broker. */
  protected route(machine: number, port: number) {
    const { simulation, nodes } = this.stage
    return [
      simulation.network.host(`10.0.0.${machine}`),
      { host: this.pick(nodes.all).host.name, port },
    ] as const
  }

  /** Returns whether a fault of the run explains an error: a full disk, or a record with a flipped bit. */
  protected explains(code: string): boolean {
    const cause = code.endsWith('NOSPC') ? 'full disk' : /^E?IO$/.test(code) && 'flipped bit'
    return this.stage.faults.some(({ kind }) => cause && kind.startsWith(cause))
  }

  /** Rejects with the code NO_ANSWER if some work takes too long. The work goes on. */
  protected within<T>(ms: number, work: Promise<T>): Promise<T> {
    const late = pause(this.stage.nodes.clock, ms).then(() => Promise.reject({ code: NO_ANSWER }))
    return Promise.race([work, late])
  }

  /** Repeats some work until it has succeeded. */
  protected async insist<T>(work: () => Promise<T>): Promise<T> {
    for (let count = 0; ; count++, await this.pause(1_000)) {
      try {
        return await this.within(10_000, work())
      } catch (error) {
        if (count === 30) throw new Error(`${work} still fails: ${error} ${JSON.stringify(error)}`)
      }
    }
  }

  protected pick<T>(all: readonly T[]): T {
    return all[this.stage.random.below(all.length)]!
  }

  protected pause(msMax: number): Promise<void> {
    return pause(this.stage.nodes.clock, this.stage.random.below(msMax))
  }

  async #logs() {
    const node = this.pick(this.stage.nodes.all)
    if (!node.broker) throw new KafkaError('BROKER_NOT_AVAILABLE')
    return node.blobLogs<Machine>(this.#service)
  }
}
