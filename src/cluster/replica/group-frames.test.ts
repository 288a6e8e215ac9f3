import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { NO_HARD_STATE } from '../../storage/log/replica-checkpoint.ts'
import { Outbox } from '../links/outbox.ts'
import type { AppendRequest } from '../raft/raft-message.ts'
import { GroupFrames } from './group-frames.ts'
import type { Replica } from './replica.ts'

const REQUEST_BYTES = 256 << 10
const BATCH_BYTES = 12 << 10

/** Links to the brokers 0 and 1, which read nothing. */
function stalledLinks() {
  const unread: (() => void)[] = []
  const connection = { pendingBytes: 0, send: (_: unknown, onSent = () => {}) => void unread.push(onSent) }
  const options = { connection, clock: new ManualClock(), timeoutMs: 1_000, roundTripMs: 1 }
  const outboxes = [new Outbox(options), new Outbox(options)]
  let sentRecords: Buffer
  const frames = new GroupFrames(
    {
      loadOf: nodeId => outboxes[nodeId],
      send(nodeId, parts, onSent, stream) {
        sentRecords = parts.at(-1)!
        return outboxes[nodeId]!.send(parts, onSent, stream)
      },
    },
    () => {},
  )
  const sender = { identity: { topicId: Buffer.alloc(16), partition: 0, incarnation: 0 } } as Replica
  return {
    /** Sends the start of a request's memory, and takes over one reference to it. */
    append(nodeId: number, ref = newRequest(), bytes = BATCH_BYTES) {
      const batch = ref.buffer.subarray(0, bytes).fill('batch')
      frames.add(sender, appendTo(nodeId), { parts: [batch], refs: [ref] })
      frames.flush()
      expect(sentRecords.equals(batch)).toBe(true)
      return { ref, isCopied: sentRecords !== batch }
    },
    dropAll() {
      for (const outbox of outboxes) outbox.close()
      for (const onSent of unread.splice(0)) onSent()
    },
  }
}

const newRequest = () => new BufferPool().acquire(REQUEST_BYTES)

function appendTo(nodeId: number): AppendRequest {
  return {
    type: 'append request',
    from: '2.0',
    to: `${nodeId}.0`,
    term: 0,
    voters: NO_HARD_STATE.voters,
    previousOffset: 0,
    previousTerm: -1,
    endOffset: 1,
    terms: [],
    termStart: 0,
    committedEnd: 0,
    heldByAllEnd: 0,
    startOffset: 0,
    isBase: false,
  }
}

test('small batches for a stalled follower keep only a limited amount of request memory', () => {
  const { append, dropAll } = stalledLinks()
  const refs = Array.from({ length: 400 }, () => append(0).ref)
  const pinnedBytes = () => refs.filter(ref => !ref.isReleased).length * REQUEST_BYTES
  expect(pinnedBytes()).toBeLessThan(20 << 20)
  expect(append(1).isCopied).toBe(false)
  dropAll()
  expect(pinnedBytes()).toBe(0)
  expect(append(0).isCopied).toBe(false)
})

test('batches that fill their requests, alone or together, wait without a copy', () => {
  const { append } = stalledLinks()
  for (let request = 0; request < 100; request++) {
    expect(append(0, newRequest(), REQUEST_BYTES).isCopied).toBe(false)
    const shared = newRequest()
    for (let batch = 0; batch < 16; batch++) {
      shared.retain()
      expect(append(1, shared).isCopied).toBe(false)
    }
  }
})
