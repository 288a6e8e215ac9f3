/**
 * Splits, merges and moves the regions of the key-value store without end, as an operator would. A change
 * without an answer may still take effect, so each change begins with a fresh list of the regions.
 */

import { RpcError } from '../../../src/base/node/rpc-client.ts'
import { KvStatus } from '../../../src/kv/errors.ts'
import type { DecodedMessage, EncodableMessage } from '../../../src/protocol/protobuf/protobuf-message.ts'
import { type RegionMessage, regionMessages } from '../../../src/services/etcd/grpc/loggerhead-services.ts'
import { type Draw, drawFrom } from '../harness/draw.ts'
import { sleep, until } from '../harness/process.ts'
import { StoreConnection } from './store-connection.ts'

type Messages = typeof regionMessages
type Row = DecodedMessage<typeof RegionMessage>

const answerMs = 10_000
const replicas = 3
/** With these errors, the store refuses a change that no longer fits its regions or its brokers. */
const outdated = new Set<number>([KvStatus.FAILED_PRECONDITION, KvStatus.NOT_FOUND])

export interface RegionChangerOptions {
  /** One for each broker, in the form `host:port`. */
  readonly endpoints: readonly string[]
  readonly seed: number
  /** Returns the keys at which a new region may begin now. */
  readonly borders: () => readonly string[]
  readonly regionsMax: number
  /** The average time between two changes. */
  readonly pauseMs: number
  /** Gets the errors that an operator must never see. */
  readonly refusals: string[]
}

export class RegionChanger {
  /** The changes that the store has confirmed. */
  readonly counts = { splits: 0, merges: 0, moves: 0 }
  readonly #options: RegionChangerOptions
  readonly #connection: StoreConnection
  readonly #draw: Draw
  #isStopping = false
  #running: Promise<void> | undefined

  constructor(options: RegionChangerOptions) {
    this.#options = options
    this.#connection = new StoreConnection(options.endpoints, options.seed, answerMs)
    this.#draw = drawFrom(options.seed)
  }

  /** Resolves when the store has at least `regions` regions. The changes go on until `stop`. */
  async start(regions: number, timeoutMs: number): Promise<void> {
    const isSplit = async () => {
      if (((await this.#list())?.length ?? 0) >= regions) return true
      await this.#split().catch(error => this.#note(error))
      return false
    }
    await until(`${regions} regions`, isSplit, timeoutMs, 20)
    this.#isStopping = false
    this.#running = this.#run()
  }

  /** Resolves when the last change has ended. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
    this.#connection.renew()
  }

  /** Waits until each region has a leader that agrees with the list. */
  async whenSound(timeoutMs: number): Promise<void> {
    let rows: readonly Row[] | undefined
    const isSound = async () => {
      rows = await this.#list()
      return rows?.every(({ problem, bytes }) => problem === '' && bytes >= 0)
    }
    await until('all regions to be sound', isSound, timeoutMs, 200)
      .catch(error => Promise.reject(new Error(`${error.message}: ${JSON.stringify(rows)}`)))
      .finally(() => this.#connection.renew())
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      await this.#change().catch(error => this.#note(error))
      await sleep(this.#draw(2 * this.#options.pauseMs))
    }
  }

  async #change(): Promise<void> {
    const rows = await this.#list()
    if (!rows) return
    if (rows.length > 1 && this.#draw(6) === 0) return this.#move(rows)
    // The more regions there are, the likelier is a merge.
    const isMerge = this.#draw(this.#options.regionsMax - 1) < rows.length - 1
    return isMerge ? this.#merge(rows) : this.#split()
  }

  async #split(): Promise<void> {
    const borders = this.#options.borders()
    const key = Buffer.from(borders[this.#draw(borders.length)]!)
    if (await this.#call('Split', { key })) this.counts.splits++
  }

  async #merge(rows: readonly Row[]): Promise<void> {
    const at = this.#draw(rows.length - 1)
    if (await this.#call('Merge', { one: rows[at]!.id, other: rows[at + 1]!.id })) this.counts.merges++
  }

  /** Moves a region other than the root. With three brokers, only the order of its replicas changes. */
  async #move(rows: readonly Row[]): Promise<void> {
    const { id } = rows[1 + this.#draw(rows.length - 1)]!
    const left = [...rows[0]!.replicas]
    const brokerIds: number[] = []
    while (left.length > 0 && brokerIds.length < replicas)
      brokerIds.push(...left.splice(this.#draw(left.length), 1))
    if (await this.#call('Move', { id, brokerIds })) this.counts.moves++
  }

  async #list(): Promise<readonly Row[] | undefined> {
    return (await this.#call('List', {}))?.regions
  }

  #call<Name extends keyof Messages>(name: Name, request: EncodableMessage<Messages[Name]['request']>) {
    const procedure = { path: `/loggerhead.Regions/${name}`, ...regionMessages[name] }
    return this.#connection.attempt(client =>
      client.call<Messages[Name]['request'], Messages[Name]['response']>(procedure, request),
    )
  }

  #note(error: unknown): void {
    if (error instanceof RpcError && outdated.has(error.code)) return
    this.#options.refusals.push(`a change of regions: ${error}`)
  }
}
