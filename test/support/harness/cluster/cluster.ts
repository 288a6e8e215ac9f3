/**
 * Runs the nodes of a cluster as real processes, and makes them fail: a node can be killed, paused and
 * started again. `loggerhead-cluster.ts` and `kafka-cluster.ts` say how the nodes of each kind are started.
 */

import type { BlobKind } from '../../../workloads/environment.ts'
import { readPrometheusText } from '../../checkers/prometheus-text.ts'
import { isServing } from '../broker.ts'
import { type Launched, lastLines, launch, until } from '../process.ts'
import type { SmallDisk } from '../small-disk.ts'
import type { PeerNetwork } from './peer-network.ts'

export const clusterKinds = ['loggerhead', 'kafka'] as const
export type ClusterKind = (typeof clusterKinds)[number]

/** The address that clients and nodes use. Loggerhead and Kafka listen on the loopback address only. */
export const host = 'localhost'

type BlobPorts = Readonly<Record<BlobKind, number>>

export interface Recipe {
  readonly id: number
  /** The port for clients. */
  readonly port: number
  /** The port for clients of the key-value store. Apache Kafka has none. */
  readonly storePort?: number
  /** The port of the schema registry. Apache Kafka has none. */
  readonly registryPort?: number
  /** The port of the event bus. Apache Kafka has none. */
  readonly busPort?: number
  /** The port for health checks. Apache Kafka has none. */
  readonly httpPort?: number
  /** The ports of S3, NBD and NFS, if the node serves them. */
  readonly blobPorts?: BlobPorts | undefined
  readonly command: string
  readonly args: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** The log directory, which has one folder for each partition. */
  readonly logFolder: string
  readonly logFile: string
  /** The small disk that has the log directory. Undefined if the node has none of its own. */
  readonly disk?: SmallDisk
}

export interface Cluster {
  readonly kind: ClusterKind
  readonly nodes: readonly ClusterNode[]
  /** The connections between the nodes. Undefined if they cannot be cut. */
  readonly network: PeerNetwork | undefined
  /** Stops all nodes or some, so that their log directories contain every record. Returns problems. */
  stop(some?: readonly ClusterNode[]): Promise<string[]>
  /** Kills all nodes. Must be called at the end, even if the cluster has not started. */
  end(): Promise<void>
}

const startMs = 60_000
const stopMs = 30_000

export class ClusterNode {
  readonly id: number
  readonly name: string
  readonly port: number
  readonly storePort: number | undefined
  readonly registryPort: number | undefined
  readonly busPort: number | undefined
  readonly httpPort: number | undefined
  readonly blobPorts: BlobPorts | undefined
  readonly logFolder: string
  readonly logFile: string
  readonly disk: SmallDisk | undefined
  readonly #recipe: Recipe
  #process: Launched | undefined

  constructor(recipe: Recipe) {
    this.#recipe = recipe
    this.id = recipe.id
    this.name = `node ${recipe.id}`
    this.port = recipe.port
    this.storePort = recipe.storePort
    this.registryPort = recipe.registryPort
    this.busPort = recipe.busPort
    this.httpPort = recipe.httpPort
    this.blobPorts = recipe.blobPorts
    this.logFolder = recipe.logFolder
    this.logFile = recipe.logFile
    this.disk = recipe.disk
  }

  /** Id of the process, or 0 if the node was never started. */
  get pid(): number {
    return this.#process?.pid ?? 0
  }

  get isRunning(): boolean {
    return this.#process?.isRunning ?? false
  }

  /** Starts the process. Resolves when it serves clients, for which it may need other nodes. */
  async start(): Promise<void> {
    const { command, args, env, logFile } = this.#recipe
    const started = launch(command, args, logFile, { env: { ...process.env, ...env } })
    this.#process = started
    const isUp = () => {
      if (!started.isRunning) throw new Error(`${this.name} ended instead of starting`)
      return isServing(host, this.port)
    }
    await until(`${this.name} to serve clients`, isUp, startMs).catch(error => {
      throw new Error(`${error instanceof Error ? error.message : error}\n${this.lastLines()}`)
    })
  }

  async kill(): Promise<void> {
    this.#process?.kill('SIGKILL')
    await this.#process?.ended
  }

  /** Sends SIGTERM. Returns a problem if the process does not end in time, or ends with an error. */
  async stop(): Promise<string[]> {
    const unwanted = await this.unwantedEnd()
    if (unwanted) return [unwanted]
    const stopped = this.#process!
    stopped.kill('SIGTERM')
    let isLate = false
    const deadline = setTimeout(() => {
      isLate = true
      stopped.kill('SIGKILL')
    }, stopMs)
    const code = await stopped.ended
    clearTimeout(deadline)
    if (isLate) return [`${this.name} did not stop in ${stopMs / 1_000} s`]
    return code === 0 ? [] : [`${this.name} stopped with code ${code}`]
  }

  /** Returns a problem if the process has ended although nobody has stopped it, with the end of its log. */
  async unwantedEnd(): Promise<string | undefined> {
    if (!this.#process) return `${this.name} was never started`
    if (this.#process.isRunning) return undefined
    const code = await this.#process.ended
    const how = code < 0 ? 'because of a signal' : `with code ${code}`
    return `${this.name} has ended by itself, ${how}:\n${this.lastLines()}`
  }

  /** Stops the process from running, without ending it. Its connections remain open. */
  pause(): void {
    this.#process?.kill('SIGSTOP')
  }

  resume(): void {
    this.#process?.kill('SIGCONT')
  }

  lastLines(): string {
    return lastLines(this.logFile, 8)
  }
}

/** Starts nodes together, because none of them may be able to serve clients without the others. */
export async function startAll(nodes: readonly ClusterNode[]): Promise<void> {
  await Promise.all(nodes.map(node => node.start()))
}

export async function killAll(nodes: readonly ClusterNode[]): Promise<void> {
  await Promise.all(nodes.map(node => node.kill()))
}

/** Reads the metrics of a node. Returns a function that finds the value of one without labels. */
export async function metricsOf({ httpPort }: ClusterNode): Promise<(name: string) => number> {
  const metrics = readPrometheusText(await (await fetch(`http://${host}:${httpPort}/metrics`)).text())
  return name => metrics.get(name)!.samples[0]!.value
}
