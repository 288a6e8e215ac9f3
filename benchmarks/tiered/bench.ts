/** Starts the brokers and the stores of one row, and removes them when the row ends. */
import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { installProgram } from '../../compat-tests/support/conda.ts'
import { localTieredStorage } from '../../compat-tests/tiered-storage/local-tiered-storage.ts'
import { startSeaweed } from '../../test/support/harness/seaweed.ts'
import { type Broker, prepareBroker, type Recipe, type Settings } from '../brokers.ts'
import type { Finding } from '../finding.ts'
import { kafkaVersion } from '../kafka-release.ts'
import { type DelayingProxy, startDelayingProxy } from './delaying-proxy.ts'

export interface BenchOptions {
  /** The folder with the installed package, and for all data. */
  readonly folder: string
  readonly rounds: number
  readonly seconds: number
  readonly readBytes: number
  readonly replicaBytes: number
  readonly pieces: number
}

export type Row = (bench: Bench) => Promise<Finding[]>

interface Store {
  readonly title: string
  /** The settings with which Loggerhead uses the store. */
  readonly settings: Settings
}

export interface S3Store extends Store {
  /** The URL of the brokers' prefix, and the variables with which rclone reaches it. */
  readonly rclone: { remote: string; env: Record<string, string> }
  /** The address of the store itself, without the proxy. */
  readonly direct: string
  readonly proxy: DelayingProxy
}

/** Settings that make both kinds of brokers upload and delete soon, so that a short run includes that. */
const prompt: Settings = {
  'remote.log.storage.system.enable': 'true',
  'remote.log.manager.task.interval.ms': '100',
  'log.retention.check.interval.ms': '500',
  'log.segment.delete.delay.ms': '100',
}

export const sizeText = (bytes: number) => (bytes >= 1e9 ? `${bytes / 1e9} GB` : `${bytes / 1e6} MB`)

export class Bench implements AsyncDisposable {
  readonly options: BenchOptions
  readonly #started = new AsyncDisposableStack()
  #brokers = 0

  constructor(options: BenchOptions) {
    this.options = options
  }

  async folder(): Promise<Store & { path: string }> {
    const path = await mkdtemp(join(this.options.folder, 'bucket-'))
    this.#started.defer(() => rm(path, { recursive: true, force: true }))
    return { title: 'a folder', path, settings: { 'loggerhead.remote.url': pathToFileURL(path).href } }
  }

  /** Starts SeaweedFS behind a proxy, which adds no delay yet. */
  async s3(): Promise<S3Store> {
    await requireProgram('weed', 'seaweedfs=4.18')
    const { endpoint: direct, bucket, credentials, stop } = await startSeaweed(this.options.folder)
    this.#started.defer(stop)
    const proxy = this.#started.use(await startDelayingProxy(Number(new URL(direct).port)))
    const endpoint = `http://127.0.0.1:${proxy.port}`
    const settings = {
      'loggerhead.remote.url': `s3://${bucket}/cluster`,
      'loggerhead.remote.endpoint': endpoint,
      'loggerhead.remote.access.key.id': credentials.accessKeyId,
      'loggerhead.remote.secret.access.key': credentials.secretAccessKey,
    }
    const env = {
      RCLONE_S3_PROVIDER: 'SeaweedFS',
      RCLONE_S3_ENDPOINT: endpoint,
      RCLONE_S3_ACCESS_KEY_ID: credentials.accessKeyId,
      RCLONE_S3_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    }
    return { title: 'SeaweedFS', settings, direct, proxy, rclone: { remote: `:s3:${bucket}/cluster`, env } }
  }

  loggerhead(store: Store, recipe: Pick<Recipe, 'nodes' | 'settings'> = {}): Promise<Broker> {
    const own = {
      'loggerhead.retention.initial.delay.ms': '0',
      'loggerhead.remote.upload.interval.ms': '1000',
      'loggerhead.remote.delete.delay.ms': '100',
      // A reader that goes through a whole topic then finds nothing of its last pass in the cache.
      'loggerhead.remote.cache.bytes': `${Math.round(this.options.readBytes / 2)}`,
    }
    const settings = { ...prompt, ...own, ...store.settings, ...recipe.settings }
    return this.#start({ ...recipe, kind: 'loggerhead', settings })
  }

  /** Starts Apache Kafka with a folder of its own as its store. */
  async kafka(): Promise<Broker> {
    const own = await localTieredStorage(kafkaVersion, (await this.folder()).path)
    return this.#start({ kind: 'kafka', settings: { ...prompt, ...own } })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#started.disposeAsync()
  }

  async #start(recipe: Recipe): Promise<Broker> {
    const broker = await prepareBroker(`${recipe.kind}-${++this.#brokers}`, recipe, this.options.folder)
    this.#started.defer(broker.remove)
    await broker.start()
    return broker
  }
}

export async function requireProgram(program: string, condaPackage: string): Promise<void> {
  const missing = await installProgram(program, condaPackage)
  if (missing) throw new Error(missing)
}
