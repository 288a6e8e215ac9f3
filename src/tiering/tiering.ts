/**
 * Loads tiered storage when a broker first needs it: at its start if it has a store, and otherwise when it
 * meets a tiered partition or a purge. It is the only file of its folder that every start loads.
 */
import type { HealthCheck } from '../base/health-check.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { LACKS_OBJECT_STORE } from '../cluster/membership/cluster-object-store.ts'
import type { RunningTiering, TieringOptions } from './running-tiering.ts'

export class Tiering {
  /** Undefined until it is loaded. */
  running: RunningTiering | undefined
  readonly #options: TieringOptions
  readonly #onLoaded: (running: RunningTiering) => void
  #loading: Promise<void> | undefined
  #isClosed = false

  constructor(options: TieringOptions, onLoaded: (running: RunningTiering) => void) {
    this.#onLoaded = onLoaded
    this.#options = options
  }

  /** Does not wait for the store. */
  async start(): Promise<void> {
    const { config, cluster } = this.#options.context
    if (config.value('remote.log.storage.system.enable') || isUsed(cluster)) return this.#load()
    cluster.tierRecords.onUsed.subscribe(() => void this.#load())
    cluster.metadata.tiers.onPurge.subscribe(() => void this.#load())
  }

  health(): HealthCheck[] {
    if (this.running) return this.running.health()
    const { hasOthers, metadata, nodeId } = this.#options.context.cluster
    const lacksStore = hasOthers && metadata.findBroker(nodeId)?.lacksStore
    return lacksStore ? [{ name: 'remote storage', ok: true, reason: LACKS_OBJECT_STORE }] : []
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.running?.close()
  }

  #load(): Promise<void> {
    this.#loading ??= import('./running-tiering.ts').then(({ RunningTiering }) => {
      if (this.#isClosed) return
      this.running = new RunningTiering(this.#options)
      this.#onLoaded(this.running)
      return this.running.store.loaded
    })
    return this.#loading
  }
}

function isUsed({ metadata, partitions }: Cluster): boolean {
  return metadata.tiers.purges.size > 0 || [...partitions].some(({ tier }) => tier)
}
