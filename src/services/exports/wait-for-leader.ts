/**
 * Holds the calls of a client while a blob log has no leader. The client is a kernel, which would turn an
 * error into a failed disk. It can wait for any time.
 */
import { backoffMs } from '../../base/backoff.ts'
import { type Clock, pause } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'

const BACKOFF = { minMs: 20, maxMs: 500 }
/** The errors that no later attempt can avoid. */
const LASTING = new Set(['UNKNOWN_TOPIC_ID', 'CORRUPT_MESSAGE', 'UNSUPPORTED_VERSION'])

/**
 * Calls `attempt` until it succeeds, is refused, or fails for good. An attempt that has failed may still take
 * effect, at any later time. Rejects with the reason of the signal if that is aborted between two attempts.
 *
 * @example
 * await hold(clock, client.signal, () => volume.read('readBlocks', range))
 */
export async function retryUntilLeader<Output>(
  clock: Clock,
  signal: AbortSignal,
  attempt: (isRepeated: boolean) => Promise<Output>,
): Promise<Output> {
  for (let failures = 0; ; failures++) {
    signal.throwIfAborted()
    try {
      return await attempt(failures > 0)
    } catch (error) {
      if (!(error instanceof KafkaError) || LASTING.has(error.error)) throw error
    }
    await pause(clock, backoffMs(failures, BACKOFF), 'hold-call')
  }
}
