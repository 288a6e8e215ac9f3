/**
 * Lets processes copy a topic in transactions, while they and the nodes of the cluster are killed and paused.
 * In the end, each record must be in the copy once, and in order.
 *
 * A process that was paused goes on as a zombie when another one has already taken its place.
 */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Address, formatAddress } from '../../../src/base/network.ts'
import { OffsetSpec, requireOffsets } from '../../../src/client/offsets.ts'
import { PartitionFetcher } from '../../../src/client/partition-fetcher.ts'
import { Producer } from '../../../src/client/producer.ts'
import { createTopics, waitForMetadata } from '../../../src/client/topics.ts'
import { itemsIn, resolveTransactions } from '../../support/checkers/transaction-log.ts'
import { withClient } from '../../support/clients/rotating-client.ts'
import { type Cluster, type ClusterNode, host, startAll } from '../../support/harness/cluster/cluster.ts'
import type { Draw } from '../../support/harness/draw.ts'
import { type Launched, launchLines, sleep, until } from '../../support/harness/process.ts'
import type { Report } from '../../support/harness/report.ts'
import { findCopyFaults } from './copy-checker.ts'

const program = join(import.meta.dirname, 'copier.ts')
const partitions = 2
const recordCount = 100_000
const valueBytes = 100
/** Number of faults, and the number of committed transactions between two of them. */
const faultCount = 8
const transactionsMin = 5
const transactionsMax = 20
const progressMs = 60_000
const pausedMs = 3_000

export interface CopyOptions {
  readonly draw: Draw
  readonly report: Report
  /** The folder for the logs of the processes. */
  readonly folder: string
}

export class ExactCopy {
  readonly #cluster: Cluster
  readonly #options: CopyOptions
  readonly #names: { readonly from: string; readonly to: string; readonly group: string }
  #copier: Launched | undefined
  /** Number of processes that were started. Every other one uses the old protocol. */
  #copiers = 0
  #committed = 0
  #isDone = false

  constructor(cluster: Cluster, number: number, options: CopyOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#names = { from: `source-${number}`, to: `copy-${number}`, group: `copiers-${number}` }
  }

  /** Plays the copy. All nodes must be stopped, and are stopped afterwards. */
  async play(): Promise<boolean> {
    const { report, draw } = this.#options
    const { nodes } = this.#cluster
    await startAll(nodes)
    await this.#fill()
    this.#startCopier()
    const played: string[] = []
    for (let count = 0; count < faultCount && !this.#isDone; count++) {
      await this.#progress(transactionsMin + draw(transactionsMax - transactionsMin))
      if (!this.#isDone) played.push(await this.#playFault())
    }
    await until('the copy to end', () => this.#isDone, progressMs)
    const problems = await this.#checkReading()
    problems.push(...(await this.#cluster.stop()))
    for (const node of nodes)
      for (let partition = 0; partition < partitions; partition++)
        problems.push(...(await this.#checkReplica(node, partition)))
    report.judge(`a copy in ${this.#committed} transactions has each record once, in order`, problems)
    console.log(`        ${played.join(', ')}`)
    return problems.length === 0
  }

  get #addresses(): Address[] {
    return this.#cluster.nodes.map(({ port }) => ({ host, port }))
  }

  async #fill(): Promise<void> {
    const { from, to } = this.#names
    const configs = new Map<string, string>()
    const topics = [from, to].map(name => ({ name, partitions, replicationFactor: -1, configs }))
    await withClient(this.#addresses, async client => {
      await createTopics(client, topics)
      await waitForMetadata(client, [from], ({ errorCode }) => errorCode === 0)
      const producer = new Producer(client)
      for (let number = 0; number < recordCount; number++) {
        const value = Buffer.from(`${Math.floor(number / partitions)} `.padEnd(valueBytes, '.'))
        const partition = number % partitions
        await producer.send(from, { key: null, value, headers: [], timestamp: Date.now(), partition })
      }
      await producer.flush()
    })
  }

  /** Starts a process that copies, and another one after it if it ends too early. */
  #startCopier(): void {
    const { from, to, group } = this.#names
    const nodes = this.#addresses.map(formatAddress).join(',')
    const logFile = join(this.#options.folder, `${group}.log`)
    const protocol = this.#copiers++ % 2 === 0 ? 'new' : 'old'
    const args = [program, nodes, group, group, from, to, protocol]
    const copier = launchLines(process.execPath, args, logFile, () => {
      this.#committed++
    })
    this.#copier = copier
    void copier.ended.then(code => {
      if (code === 0) this.#isDone = true
      else if (this.#copier === copier && !this.#isDone) this.#startCopier()
    })
  }

  async #progress(transactions: number): Promise<void> {
    const enough = this.#committed + transactions
    await until('more transactions', () => this.#isDone || this.#committed >= enough, progressMs, 5)
  }

  async #playFault(): Promise<string> {
    const { draw } = this.#options
    const node = this.#cluster.nodes[draw(this.#cluster.nodes.length)]!
    const copier = this.#copier!
    switch (draw(4)) {
      case 0:
        copier.kill('SIGKILL')
        return 'killed the copier'
      case 1:
        copier.kill('SIGSTOP')
        this.#startCopier()
        await sleep(draw(pausedMs))
        copier.kill('SIGCONT')
        return 'replaced the copier, which went on later'
      default:
        await node.kill()
        await node.start()
        return `killed ${node.name}`
    }
  }

  /** Checks what a consumer with isolation level read_committed gets. */
  #checkReading(): Promise<string[]> {
    const places = Array.from({ length: partitions }, (_, partition) => ({
      topic: this.#names.to,
      partition,
    }))
    return withClient(this.#addresses, async client => {
      const ends = await requireOffsets(client, places, OffsetSpec.END)
      // The last transactions are decided, but their markers may still be on their way.
      const isStable = async () => {
        const stable = await requireOffsets(client, places, OffsetSpec.END, 'read-committed')
        return stable.every((end, index) => end >= ends[index]!)
      }
      await until('all transactions to end', isStable, progressMs)
      const positions = places.map((place, index) => ({ ...place, offset: 0, endOffset: ends[index]! }))
      const read = places.map((): number[] => [])
      for await (const { partition, records } of new PartitionFetcher(client, positions, committed).batches())
        read[partition]!.push(...records.map(({ value }) => numberIn(String(value))))
      return read.flatMap((numbers, partition) =>
        findFaults(`partition ${partition} for a consumer`, numbers),
      )
    })
  }

  /** Checks what the markers in a replica say about the copy. */
  async #checkReplica({ name, logFolder }: ClusterNode, partition: number): Promise<string[]> {
    const folder = join(logFolder, `${this.#names.to}-${partition}`)
    const segments = (await readdir(folder)).filter(file => file.endsWith('.log')).sort()
    const bytes = Buffer.concat(await Promise.all(segments.map(file => readFile(join(folder, file)))))
    const { visible } = resolveTransactions(itemsIn(bytes))
    return findFaults(
      `partition ${partition} on ${name}`,
      visible.map(({ value }) => numberIn(value)),
    )
  }
}

const committed = { isolation: 'read-committed' } as const
const numberIn = (value: string) => Number.parseInt(value, 10)
const findFaults = (place: string, numbers: readonly number[]) =>
  findCopyFaults(place, numbers, recordCount / partitions)
