import type { Mutant } from './mutant.ts'

/** Defects of the key-value store. */
export const kvMutants: readonly Mutant[] = [
  {
    breaks: 'a write whose response was lost is sent again',
    file: 'src/cluster/leader-router.ts',
    text: " || idempotency === 'none'",
  },
  {
    breaks: 'a write that may be applied is reported as not applied',
    file: 'src/cluster/leader-router.ts',
    text: "      mayBeApplied ||= mayPass && idempotency !== 'read-only'\n",
  },
  {
    breaks: 'a leader that was paused and replaced answers with old values',
    file: 'src/state-machines/partition-replicated-log.ts',
    text: '    await this.partition.replica.confirm(byLease)\n',
  },
  {
    breaks: 'a read relies on a question that was asked before it',
    file: 'src/base/coalesced.ts',
    text: '    next = undefined\n    const result = work()\n    running = result.catch(() => {})\n',
    instead: '    const result = await work()\n    next = undefined\n',
  },
  {
    breaks: 'a replica that has its state from a checkpoint carries out a repeated write again',
    file: 'src/kv/machine/checkpoint.ts',
    text: 'if (key.equals(STATE_KEY)) continue',
    instead: 'if (key.equals(STATE_KEY) || key[0] === 0x73) continue',
  },
  {
    breaks: 'a watch misses the changes that its replica has skipped',
    file: 'src/kv/server/watch-feed.ts',
    text: 'for (const watcher of watchers) watcher.leave(missed)',
    instead: 'for (const watcher of watchers) watcher.leave(revision + 1)',
  },
  {
    breaks: 'a leap of the wall clock ends all leases',
    file: 'src/kv/replica/lessor.ts',
    text: 'this.#endSome(round, now)',
    instead: 'this.#endSome(round, this.#options.clock.wall())',
  },
  {
    breaks: 'a leader that was replaced lets its successor end a lease that was renewed there',
    file: 'src/kv/replica/region-replica.ts',
    text: 'this.#append(batch, term)',
    instead: 'this.#append(batch)',
  },
  {
    breaks: 'a leader is replaced while it still answers reads by its lease',
    file: 'src/cluster/replica/read-leases.ts',
    text: 'return this.#clock.mono() < endsAt',
    instead: 'return false',
  },
]
