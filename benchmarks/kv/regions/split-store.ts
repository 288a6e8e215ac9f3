/** A key-value store with regions in a simulated cluster, and the clients that the rows load it with. */
import { PutRequest, PutResponse } from '../../../src/kv/messages.ts'
import type { KvStore } from '../../../src/kv/server/kv-store.ts'
import { callStore } from '../../../test/support/clients/store-calls.ts'
import { type ClusterShape, SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'

const VALUE = Buffer.alloc(100, 'x')
/** Time in which new replicas catch up and leaders settle. */
const SETTLE_MS = 5_000

const prefixOf = (part: number) => `${part}`.padStart(4, '0')
/** Returns a key of a part. A store with n regions has the part p in region p, and the rest in the last. */
export const keyOf = (part: number, index: number) => Buffer.from(`${prefixOf(part)}/${index}`)

export class SplitStore {
  readonly cluster: SimulatedCluster

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  /** Starts a cluster, splits its store, and returns the result of a story. One region means no split. */
  static async play<T>(
    shape: ClusterShape & { readonly regions: number },
    story: (store: SplitStore) => Promise<T>,
  ): Promise<T> {
    let result!: T
    await SimulatedCluster.playOn({ listed: 3, ...shape }, async cluster => {
      const store = new SplitStore(cluster)
      for (const nodeId of cluster.nodes) await store.put(nodeId, keyOf(0, 0))
      await store.splitInto(shape.regions)
      result = await story(store)
    })
    return result
  }

  get now(): number {
    return this.cluster.simulation.schedule.now
  }

  on(nodeId: number): Promise<KvStore> {
    return this.cluster.brokers.get(nodeId)!.context.store.open()
  }

  /** Begins a region at a part. */
  async splitAt(part: number): Promise<void> {
    await (await this.on(1)).regions.split(Buffer.from(prefixOf(part)))
  }

  async splitInto(regions: number): Promise<void> {
    const { length } = await (await this.on(1)).regions.list()
    for (let part = length; part < regions; part++) await this.splitAt(part)
    await this.cluster.pause(SETTLE_MS)
  }

  /** Sends a put to a broker with gRPC, and returns the simulated time that it has taken. */
  async put(nodeId: number, key: Buffer): Promise<number> {
    const began = this.now
    await callStore(this.cluster.portOf(nodeId), 'KV/Put', [PutRequest, PutResponse], { key, value: VALUE })
    return this.now - began
  }

  /** Runs clients, spread evenly over the brokers. Each repeats its work for as long as `goesOn` says. */
  async load(clients: number, goesOn: () => boolean, work: (nodeId: number) => Promise<unknown>) {
    const { nodes } = this.cluster
    const client = async (_: unknown, index: number) => {
      while (goesOn()) await work(nodes[index % nodes.length]!)
    }
    await Promise.all(Array.from({ length: clients }, client))
  }
}

/** Returns a function that is true for its first `count` calls. */
export function times(count: number): () => boolean {
  let left = count
  return () => left-- > 0
}
