/**
 * Sends requests to the key-value store, with one connection at a time. After a request without an answer,
 * the next one goes to another node, so nobody remains with a node that is paused or cut off.
 */
import { RpcError, RpcUnreachableError } from '../../../src/base/node/rpc-client.ts'
import { EtcdClient } from '../../../src/cli/kv/etcd-client.ts'
import { KvStatus } from '../../../src/kv/errors.ts'

const connectMs = 1_000
/** Shorter than the time for which a node tries to answer. */
const shortMs = 2_000

/** After these errors, the request may have been carried out or not. */
export const unknownOutcomes = new Set<number>([
  KvStatus.DEADLINE_EXCEEDED,
  KvStatus.UNAVAILABLE,
  KvStatus.RESOURCE_EXHAUSTED, // a full disk
])

export class StoreConnection {
  readonly #endpoints: readonly string[]
  readonly #answerMs: number
  #turn: number
  #client: Promise<EtcdClient> | undefined

  /** Endpoints have the form `host:port`. `first` is the index of the first one that is used. */
  constructor(endpoints: readonly string[], first: number, answerMs = shortMs) {
    this.#endpoints = endpoints
    this.#answerMs = answerMs
    this.#turn = first
  }

  /**
   * Lets a task use the connection. Returns undefined if there is no answer, and throws if the answer is an
   * error that says more than that.
   */
  async attempt<T>(task: (client: EtcdClient) => Promise<T>): Promise<T | undefined> {
    const endpoint = this.#endpoints[this.#turn % this.#endpoints.length]!
    this.#client ??= EtcdClient.connect([endpoint], {
      dialTimeoutMs: Math.max(connectMs, this.#answerMs / 2),
      callTimeoutMs: this.#answerMs,
    })
    try {
      return await task(await this.#client)
    } catch (error) {
      const isLost = error instanceof RpcError && unknownOutcomes.has(error.code)
      if (!isLost && !(error instanceof RpcUnreachableError)) throw error
      this.renew()
      return undefined
    }
  }

  /** Closes the connection, so that the next request goes to another node. */
  renew(): void {
    this.#client?.then(
      client => client.close(),
      () => {},
    )
    this.#client = undefined
    this.#turn++
  }
}
