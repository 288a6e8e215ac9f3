/** Resets a running broker or cluster, by carrying out one column of the table in `kinds`. */
import { rejectArgument, requireOptions } from '../../base/arguments.ts'
import { createBuckets } from '../buckets.ts'
import { createDeclared } from '../declared-contents.ts'
import { createTopics } from '../topics.ts'
import { KEPT, STATE_KINDS } from './kinds.ts'
import type { ResetTarget } from './reset-target.ts'

/** Options for `reset`. */
export interface ResetOptions {
  /**
   * Keeps running clients working across the reset. Records are removed, but topics, groups with members,
   * producers and users are kept, and offsets do not restart at 0. The default is false.
   */
  keepClients?: boolean
}

/** Resets the same broker or cluster again and again, one time after the other. */
export class Resets {
  readonly #target: ResetTarget
  #last: Promise<unknown> = Promise.resolve()

  constructor(target: ResetTarget) {
    this.#target = target
  }

  /** Creates what the options declare, except what a data folder already has. */
  async createInitialContents(): Promise<void> {
    const { nodes, topics } = this.#target
    await createDeclared(this.#target)
    const missing = topics.filter(({ name }) => !nodes.newest.cluster.metadata.findTopic(name))
    await createTopics(nodes, missing)
    await createBuckets(this.#target)
  }

  async run(options: ResetOptions = {}): Promise<void> {
    requireOptions(options, ['keepClients'], 'reset')
    const { keepClients = false } = options
    if (typeof keepClients !== 'boolean') rejectArgument('keepClients', keepClients, 'true or false')
    const column = STATE_KINDS.map(kind => (keepClients ? kind.keepingClients : kind.full))
    const steps = new Set(column.filter(step => step !== KEPT))
    const resetting = this.#last.then(() =>
      this.#target.gaps.whileHidden(async () => {
        for (const step of steps) await step(this.#target)
        await createDeclared(this.#target)
      }),
    )
    this.#last = resetting.catch(() => {})
    await resetting
  }
}
