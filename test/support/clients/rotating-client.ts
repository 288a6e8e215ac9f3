/**
 * Provides a client of the cluster to an actor, and replaces it after an error. Each new client begins with
 * another node, so no actor remains with a node that is paused or cut off from the others.
 */

import type { Address } from '../../../src/base/network.ts'
import { nodeWorld } from '../../../src/base/node/node-world.ts'
import { KafkaClient } from '../../../src/client/kafka-client.ts'
import { KafkaError } from '../../../src/protocol/errors.ts'
import { sleep } from '../harness/process.ts'

const world = nodeWorld()
/**
 * The time to wait for a connection or a response. It is short, because nodes are paused or cut off often,
 * and another node may answer.
 */
const answerMs = 1_000
/** The time after which a request is no longer repeated. */
const patienceMs = 30_000
const pauseMs = 200

export class RotatingClient {
  readonly #addresses: readonly Address[]
  readonly #timeoutMs: number
  #turn: number
  #client: KafkaClient | undefined

  constructor(addresses: readonly Address[], { first = 0, timeoutMs = answerMs } = {}) {
    this.#addresses = addresses
    this.#turn = first
    this.#timeoutMs = timeoutMs
  }

  /** The present client. It is created on first use, and again after `renew`. */
  get client(): KafkaClient {
    if (!this.#client) {
      const start = this.#turn++ % this.#addresses.length
      const bootstrap = [...this.#addresses.slice(start), ...this.#addresses.slice(0, start)]
      this.#client = new KafkaClient({ bootstrap, world, clientId: 'chaos', timeoutMs: this.#timeoutMs })
    }
    return this.#client
  }

  /**
   * Repeats a request until it succeeds. `ask` returns the error in the answer. `done` is the error which
   * says that an earlier attempt has already succeeded, although its response was lost.
   */
  async insist(
    ask: (client: KafkaClient) => Promise<KafkaError | undefined>,
    done?: string,
  ): Promise<{ outcome: 'acknowledged' | 'unknown'; attempts: number }> {
    const deadline = performance.now() + patienceMs
    for (let attempts = 1; ; attempts++) {
      const error = await ask(this.client).catch((failure: unknown) => failure)
      const isDone = attempts > 1 && error instanceof KafkaError && error.error === done
      if (error === undefined || isDone) return { outcome: 'acknowledged', attempts }
      if (performance.now() > deadline) return { outcome: 'unknown', attempts }
      this.renew()
      await sleep(pauseMs)
    }
  }

  /** Closes the present client, so that the next one begins with another node. */
  renew(): void {
    // Closing waits for connections that are being opened. The next client need not wait for that.
    void this.#client?.close()
    this.#client = undefined
  }
}

/** Runs a task with a client of its own. The client tries for a long time, because no more faults happen. */
export async function withClient<T>(
  addresses: readonly Address[],
  task: (client: KafkaClient) => Promise<T>,
): Promise<T> {
  const rotating = new RotatingClient(addresses, { timeoutMs: 20_000 })
  try {
    return await task(rotating.client)
  } finally {
    rotating.renew()
  }
}
