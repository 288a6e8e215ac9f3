/** A replicated state machine that counts. A record adds one for the user in its key; a tombstone clears. */
import type { StateMachine } from '../../src/state-machines/internal-topic.ts'
import type { ReplayHandle, ReplicatedLog } from '../../src/state-machines/replicated-log.ts'

export function open(log: ReplicatedLog): Counts {
  return new Counts(log)
}

class Counts implements StateMachine {
  readonly #log: ReplicatedLog
  readonly #replay: ReplayHandle
  readonly #counts = new Map<string, number>()

  constructor(log: ReplicatedLog) {
    this.#log = log
    // Only this callback changes the state, so all brokers have the same, also after a restart.
    this.#replay = log.replay(({ key, value }) => {
      const user = key.toString()
      if (value === null) this.#counts.delete(user)
      else this.#counts.set(user, (this.#counts.get(user) ?? 0) + 1)
    })
  }

  /** Resolves when a majority of the brokers has the record, and this one has applied it. */
  async add(user: string): Promise<void> {
    const end = await this.#log.append([{ key: Buffer.from(user), value: Buffer.of() }])
    await this.#replay.reach(end)
  }

  async clear(user: string): Promise<void> {
    await this.#replay.reach(await this.#log.append([{ key: Buffer.from(user), value: null }]))
  }

  /** Returns a count with all additions that have finished before, on any broker. */
  async of(user: string): Promise<number> {
    await this.#replay.reach(await this.#log.readIndex())
    return this.#counts.get(user) ?? 0
  }
}
