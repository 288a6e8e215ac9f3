/** Looks into the replicas of one blob log in a simulated cluster, and takes their indexes away. */
import type { Random } from '../../src/base/random.ts'
import { BLOBS_ENGINE_FOLDER } from '../../src/storage/directory/engine-folder.ts'
import { blobPartitionOf, recordsOf } from '../support/blob-replicas.ts'
import { type ClusterNode, type ClusterNodes, DIRECTORIES } from './cluster-nodes.ts'
import type { Simulation } from './simulation.ts'

/** An empty blob log has its header, the marks of elections, and a little garbage. */
const EMPTY_BYTES_MAX = 32 << 10

export type Until = (findReason: () => Promise<string | undefined> | string | undefined) => Promise<void>

export class BlobWatch {
  readonly #simulation: Simulation
  readonly #nodes: ClusterNodes
  readonly #topic: string

  constructor(simulation: Simulation, nodes: ClusterNodes, topic: string) {
    this.#simulation = simulation
    this.#nodes = nodes
    this.#topic = topic
  }

  /** Returns a difference between the indexes, or a record whose letter is in a class such as `^s`. */
  async findRecord(letters: string): Promise<string | undefined> {
    if (this.#nodes.all.some(({ broker }) => !broker)) return 'a node has not started'
    const read = ({ broker }: ClusterNode) => recordsOf(broker!, this.#topic).catch(error => [`${error}`])
    const indexes = await Promise.all(this.#replicas.map(read))
    const all = [...new Set(indexes.flat())]
    const lacked = all.find(line => indexes.some(index => !index.includes(line)))
    if (lacked) return `only some indexes have ${lacked}`
    const found = all.find(line => RegExp(`^[${letters}]`).test(line))
    return found && `${this.#topic} still has ${found}`
  }

  /** Checks that the records of a class go, that their space returns, and that they stay away. */
  async requireEmpty(until: Until, letters: string, random: Random): Promise<void> {
    await until(() => this.findRecord(letters))
    await until(() => this.#findLargeLog())
    this.loseIndex(random)
    await until(() => this.findRecord(letters))
  }

  loseIndex(random: Random): void {
    const node = this.#replicas[random.below(this.#replicas.length)]
    if (!node) return
    this.#simulation.note(`node ${node.id} loses its index`)
    this.#nodes.stop([node], true, 50)
    for (const root of DIRECTORIES) node.host.loseFolder(`${root}/${BLOBS_ENGINE_FOLDER}`)
  }

  get #replicas(): ClusterNode[] {
    return this.#nodes.all.filter(({ broker }) => blobPartitionOf(broker, this.#topic))
  }

  #findLargeLog(): string | undefined {
    const sizes = this.#replicas.map(({ broker }) => blobPartitionOf(broker, this.#topic)!.log.sizeBytes)
    return Math.max(...sizes) > EMPTY_BYTES_MAX ? `the empty logs have ${sizes} bytes` : undefined
  }
}
