/**
 * Probes the store in the background after a start, and again until it works. So health and the log name a
 * wrong setting before any topic has something to upload. Later failures show in the work that meets them.
 */
import type { BackgroundTask, BackgroundTasks } from '../base/background-tasks.ts'
import type { Logger } from '../base/logger.ts'
import type { ObjectStore } from '../base/objects/object-store.ts'
import { probeObjectStore } from '../base/objects/probe-object-store.ts'

const BACKOFF = { minMs: 1_000, maxMs: 60_000 }

export interface ObjectStoreCheckOptions {
  readonly store: ObjectStore
  /** The name of the object that the probe writes and deletes. */
  readonly name: string
  readonly tasks: BackgroundTasks
  readonly logger: Logger
  /** Returns whether this cluster may only read the store. The probe then only lists. */
  isReadOnly(): boolean
}

export class ObjectStoreCheck {
  /** Why the last probe has failed. */
  problem: string | undefined
  readonly #task: BackgroundTask

  constructor({ store, name, tasks, logger, isReadOnly }: ObjectStoreCheckOptions) {
    const { url } = store
    const onFailure = (error: unknown) => {
      const { message } = error as Error
      if (message !== this.problem) logger.warn({ event: 'remote-unusable', url }, message)
      this.problem = message
    }
    this.#task = tasks.start('remote-probe', { backoff: BACKOFF, onFailure }, async () => {
      const problem = await probeObjectStore(store, name, isReadOnly())
      if (problem !== undefined) throw new Error(problem)
      this.problem = undefined
      if (!this.#task.isStopped)
        logger.info({ event: 'remote-usable', url }, `the object store at ${url} is ready`)
    })
  }

  close(): void {
    this.#task.stop()
  }
}
