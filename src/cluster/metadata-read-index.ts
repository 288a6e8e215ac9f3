/**
 * Linearizable reads of the metadata on any broker (ReadIndex, Raft dissertation §6.4).
 *
 * Invariant: a broker has one question to the controller under way. Later callers share the next one.
 */
import { type Clock, withTimeout } from '../base/clock.ts'
import { coalesced } from '../base/coalesced.ts'
import { KafkaError } from '../protocol/errors.ts'
import { peerMethod } from '../protocol/peer-method.ts'
import { type LeaderRouter, retryAtLeader } from './leader-router.ts'
import type { Peers } from './links/peers.ts'
import type { MetadataLog } from './metadata/metadata-log.ts'

const TIMEOUT_MS = 5_000
const readIndexMethod = peerMethod('metadata.readIndex', { idempotency: 'read-only' })

/** Begins to answer the other brokers, and returns `Cluster.metadataReadIndex`. */
export function openMetadataReadIndex(
  node: { peers: Peers; leaders: LeaderRouter; metadataLog: MetadataLog; hasOthers: boolean },
  clock: Clock,
): (searchMs?: number) => Promise<void> {
  if (!node.hasOthers) return async () => {}
  node.leaders.handleAsController(readIndexMethod, async () => {
    const log = node.metadataLog
    await log.replica.confirm()
    // A new controller may not have replayed the last changes of the one before it.
    await log.whenReplayed(log.replica.majorityEnd)
  })
  const late = () => new KafkaError('REQUEST_TIMED_OUT', 'the controller did not respond')
  const ask = coalesced(() => {
    const replayed = node.peers.callController(readIndexMethod, undefined, { timeoutMs: TIMEOUT_MS })
    return withTimeout(clock, TIMEOUT_MS, replayed, late, 'metadata-read-index')
  })
  return (searchMs = 0) =>
    retryAtLeader(clock, { subject: 'the metadata', idempotency: 'read-only', searchMs }, ask).catch(error =>
      Promise.reject(error.cause ?? error),
    )
}
