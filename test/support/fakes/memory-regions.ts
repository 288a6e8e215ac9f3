/**
 * A key-value store of three regions in memory, on one broker. A test can hold back or lose any request to a
 * region, and any response. The regions begin at "", "g" and "p", and have the ids 0, 1 and 2.
 */

import { silentLogger } from '../../../src/base/logger.ts'
import { decodeCommand, type KvCommand } from '../../../src/kv/machine/command.ts'
import { RegionRequest } from '../../../src/kv/regions/messages.ts'
import { Regions } from '../../../src/kv/regions/regions.ts'
import type { KvStore } from '../../../src/kv/server/kv-store.ts'
import { decodeStored } from '../../../src/protocol/protobuf/protobuf-message.ts'
import { ManualClock } from './manual-clock.ts'
import { openMemoryRegion, storeOf } from './memory-region.ts'
import { MemoryRegionLog } from './memory-region-log.ts'
import { SeededRandom } from './seeded-random.ts'
import { strictTasks } from './strict-tasks.ts'

export interface SentRequest extends RegionRequest {
  readonly region: number
  /** The first command, if there is one. */
  readonly command: KvCommand | undefined
}

type Interceptor = (request: SentRequest, serve: () => Promise<Buffer>) => Promise<Buffer> | undefined

export class MemoryRegions {
  readonly clock = new ManualClock()
  readonly logs = [0, 1, 2, 3].map(() => new MemoryRegionLog())
  store!: KvStore
  #interceptors: Interceptor[] = []

  static async open(): Promise<MemoryRegions> {
    const world = new MemoryRegions()
    await world.#open()
    for (const key of ['g', 'p']) await world.finish(world.store.regions.split(Buffer.from(key)))
    await world.clock.advance(100)
    return world
  }

  regionOf(id: number) {
    return this.store.routing.serverOf(id)!.region
  }

  /** Lets `handle` deal with the next request of a kind. */
  intercept(
    isWanted: (request: SentRequest) => unknown,
    handle: (serve: () => Promise<Buffer>) => Promise<Buffer>,
  ): void {
    const interceptor: Interceptor = (request, serve) => {
      if (!isWanted(request)) return undefined
      this.#interceptors = this.#interceptors.filter(one => one !== interceptor)
      return handle(serve)
    }
    this.#interceptors.push(interceptor)
  }

  /** Holds back the next request of a kind, or its response, until the returned function is called. */
  hold(what: 'request' | 'response', isWanted: (request: SentRequest) => unknown): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.intercept(isWanted, serve =>
      what === 'request' ? promise.then(serve) : serve().finally(() => promise),
    )
    return resolve
  }

  /** Returns whether some work is still under way after a moment. */
  async waits(work: Promise<unknown>, ms = 50): Promise<boolean> {
    let isDone = false
    work.finally(() => (isDone = true)).catch(() => {})
    await this.clock.settle()
    for (let passed = 0; passed < ms && !isDone; passed += 10) await this.clock.advance(10)
    return !isDone
  }

  /** Lets time pass until some work is done. */
  async finish<T>(work: Promise<T>): Promise<T> {
    if (await this.waits(work, 20_000)) throw new Error('the work does not end')
    return work
  }

  /** Opens the replica of a region besides the root, in place of the present one. */
  async openReplica(id: number, log = this.logs[id]!): Promise<void> {
    this.store.routing.add({ id, region: await this.#regionOn(log), log, hasRoom: () => true })
  }

  async #regionOn(log: MemoryRegionLog) {
    return (await openMemoryRegion({ log, clock: this.clock, timeoutMs: 7_000 })).region
  }

  async #open(): Promise<void> {
    const { clock } = this
    const call = (region: number, encoded: Buffer) => {
      const request = decodeStored(RegionRequest, encoded)
      const command = request.commands[0] && decodeCommand(request.commands[0])
      const serve = () => regions.serverOf(region)!.serve(encoded)
      for (const intercept of this.#interceptors) {
        const response = intercept({ ...request, region, command }, serve)
        if (response) return response
      }
      return serve()
    }
    const nothing = async () => {}
    const place = { leaderOf: () => 1, replicasOf: () => [1] }
    const root = await this.#regionOn(this.logs[0]!)
    const regions = new Regions({
      root,
      rootLog: this.logs[0]!,
      rootHasRoom: () => true,
      network: { nodeId: 1, call, create: nothing, move: nothing, isAlive: () => true, ...place },
      clock,
      tasks: strictTasks(clock),
      random: new SeededRandom(1),
      logger: silentLogger,
      isAutomatic: false,
    })
    this.store = storeOf(root, clock, {}, regions)
    for (const id of [1, 2, 3]) await this.openReplica(id)
  }
}
