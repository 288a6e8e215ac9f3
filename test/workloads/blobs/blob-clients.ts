/**
 * The parts that the clients of a bucket, a volume and a file system share, in the simulation or against real
 * processes.
 *
 *     start ─► run, with faults ─► check ─► clear
 */
import { pause } from '../../../src/base/clock.ts'
import { type BlobEnvironment, type BlobKind, type RestoreCheck, rest } from '../environment.ts'

export const NO_ANSWER = 'no answer'

export abstract class BlobClients {
  abstract readonly counts: { written: number }
  protected readonly stage: BlobEnvironment
  /** The name of the bucket, the volume or the file system. */
  protected readonly name: string
  #goesOn = () => false

  constructor(stage: BlobEnvironment, name: string) {
    this.stage = stage
    this.name = name
  }

  abstract start(): Promise<void>
  /** Reads everything once more, and checks the history. The faults must be over. */
  abstract check(): Promise<void>
  /** Notes what a backup must have that begins now. */
  abstract atBackup(): RestoreCheck
  /** Deletes all that the clients have stored. */
  abstract clear(): Promise<void>
  /** Starts the clients, which go on while `isRunning`. */
  protected abstract play(): Promise<unknown>[]

  async run(goesOn: () => boolean): Promise<void> {
    this.#goesOn = goesOn
    await Promise.all(this.play())
  }

  protected get now(): number {
    return this.stage.clock.mono()
  }

  protected get isRunning(): boolean {
    return this.#goesOn()
  }

  /** Returns the network of a client's machine, and the address of some broker. */
  protected route(kind: BlobKind, machine: number) {
    return this.stage.route(kind, machine, this.anyBroker())
  }

  /** Returns whether a fault explains an error: a full disk, or a record with a flipped bit. */
  protected explains(code: string): boolean {
    if (code.endsWith('NOSPC')) return this.stage.hasFault('full disk')
    return /^E?IO$/.test(code) && this.stage.hasFault('flipped bit')
  }

  /** Rejects with the code NO_ANSWER if some work takes too long. The work goes on. */
  protected within<T>(ms: number, work: Promise<T>): Promise<T> {
    const late = pause(this.stage.clock, ms).then(() => Promise.reject({ code: NO_ANSWER }))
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

  protected anyBroker(): number {
    return this.pick(this.stage.brokers())
  }

  protected pick<T>(all: readonly T[]): T {
    return all[this.stage.random.below(all.length || 1)]!
  }

  protected rest(msMax: number): Promise<void> {
    return rest(this.stage, msMax)
  }

  protected pause(msMax: number): Promise<void> {
    return pause(this.stage.clock, this.stage.random.below(msMax))
  }
}
