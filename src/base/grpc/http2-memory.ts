/**
 * Divides the memory of a server with HTTP/2 into pools (docs/decisions/limits.md).
 *
 * Invariant: a call that waits for a pool holds memory only of the pools above it in `Memory`. The last three
 * become free when clients read. So no wait is part of a cycle.
 */
import type { Clock } from '../clock.ts'
import { MemoryAccount, MemoryPool } from '../memory-pool.ts'

export interface Memory<T> {
  /** Open calls, with their headers, small requests, and the beginnings of large ones. */
  readonly calls: T
  /** Large requests. */
  readonly uploads: T
  /** Responses that were made as a whole, and are not sent yet. */
  readonly answers: T
  /** Streamed responses that are being measured or are short, and the buffers of connections. */
  readonly parts: T
  /**
   * Longer responses. One with several parts keeps its room to its end, because it keeps what it has last
   * read.
   */
  readonly long: T
}

export function poolsOf(clock: Clock, bytes: number): Memory<MemoryPool> {
  // A pool has a third of its common memory as a reserve.
  const pool = (share: number) => new MemoryPool(clock, 0.75 * share * bytes)
  // A client that has read its answers never waits for others.
  const answers = new MemoryPool(clock, bytes / 12, Number.POSITIVE_INFINITY)
  return { calls: pool(1 / 3), uploads: pool(1 / 12), answers, parts: pool(1 / 6), long: pool(1 / 3) }
}

export function accountsOf({
  calls,
  uploads,
  answers,
  parts,
  long,
}: Memory<MemoryPool>): Memory<MemoryAccount> {
  return {
    calls: new MemoryAccount(calls),
    uploads: new MemoryAccount(uploads),
    answers: new MemoryAccount(answers),
    parts: new MemoryAccount(parts),
    long: new MemoryAccount(long),
  }
}
