/** Looks into the replicas of one blob log in a simulated cluster, and takes their indexes away. */
import { READER_IDLE_MS } from '../../src/blob-log/node/hosted-blob-replica.ts'
import { BLOBS_ENGINE_FOLDER } from '../../src/storage/directory/engine-folder.ts'
import { blobPartitionOf, recordsOf } from '../support/checkers/blob-replicas.ts'
import { type ClusterNode, type ClusterNodes, DIRECTORIES } from './cluster-nodes.ts'
import type { Scene } from './workload.ts'

/** An empty blob log has its header, the marks of elections, and a little garbage. */
const EMPTY_BYTES_MAX = 32 << 10
/** Time in which the brokers must have removed what is deleted. */
export const COLLECT_MS = 90_000

export class BlobWatch {
  readonly #fixture: Scene
  readonly #nodes: ClusterNodes
  readonly #topic: string

  constructor(fixture: Scene, topic: string) {
    this.#fixture = fixture
    this.#nodes = fixture.nodes
    this.#topic = topic
  }

  /** Waits until `findRecord` finds nothing. */
  requireNone(letters: string): Promise<void> {
    return this.#fixture.until(COLLECT_MS, () => this.findRecord(letters))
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
  async requireEmpty(letters: string): Promise<void> {
    await this.requireNone(letters)
    // If a fault has kept a broker from closing its view on another one, that view holds the space.
    const { clock, simulation } = this.#fixture
    const skip = clock.after(COLLECT_MS, () => simulation.schedule.skip(READER_IDLE_MS), 'idle readers')
    await this.#fixture.until(2 * COLLECT_MS + READER_IDLE_MS, () => this.#findLargeLog())
    skip.cancel()
    this.loseIndex()
    await this.requireNone(letters)
  }

  loseIndex(): void {
    const node = this.#replicas[this.#fixture.random.below(this.#replicas.length)]
    if (!node) return
    this.#fixture.simulation.note(`node ${node.id} loses its index`)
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
