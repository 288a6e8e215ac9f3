/** Keeps the Kafka clients of a workload at work, whatever errors the faults give them. */
import { pause } from '../../src/base/clock.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { KafkaError } from '../../src/protocol/errors.ts'
import { rest, type WorkloadEnvironment } from './environment.ts'

const PAUSE_MS = 200

type Act = (client: KafkaClient) => Promise<void>

export class Actors {
  readonly #stage: WorkloadEnvironment
  readonly #errors: string[]
  isStopped = false
  lastError = 'none'

  /** `errors` gets the errors that a client may never get. */
  constructor(stage: WorkloadEnvironment, errors: string[]) {
    this.#stage = stage
    this.#errors = errors
  }

  /** Gives an actor one new client after another. */
  async repeat(name: string, act: Act, isOver = () => this.isStopped): Promise<void> {
    while (!isOver()) {
      const client = await this.#stage.connect(name)
      await act(client).catch(this.note)
      this.#stage.end(client)
      await this.pause(PAUSE_MS)
    }
  }

  /** Repeats an action until it succeeds. */
  async insist(name: string, act: Act): Promise<void> {
    let isDone = false
    const actOnce = async (client: KafkaClient) => {
      await act(client)
      isDone = true
    }
    await this.repeat(name, actOnce, () => isDone || this.isStopped)
  }

  /** Faults cause all sorts of errors. But no broker may blame itself or the request. */
  readonly note = (error: Error): void => {
    this.lastError = error.message
    const isWrong = error instanceof KafkaError && /UNKNOWN_SERVER_ERROR|INVALID_REQUEST/.test(error.error)
    if (isWrong || error instanceof TypeError) this.#errors.push(String(error.stack))
  }

  /** Waits for a random time. */
  pause(msMax: number): Promise<void> {
    return pause(this.#stage.clock, this.#stage.random.below(msMax))
  }

  rest(msMax: number): Promise<void> {
    return rest(this.#stage, msMax)
  }

  stop(): void {
    this.isStopped = true
  }
}
