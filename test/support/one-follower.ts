/** Opens one replica of a log with three. The test sends it the messages of the others. */
import { expect, vi } from 'vitest'
import type { AppendRequest, Message } from '../../src/cluster/raft/message.ts'
import { CatchUpWindow } from '../../src/cluster/replica/catch-up-window.ts'
import { Replica, type ReplicaNetwork } from '../../src/cluster/replica/replica.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { type OneLog, openOneLog } from './one-log.ts'

const VOTERS = { version: 0, members: ['1.0', '2.0', '3.0'], learners: [] }

export interface OneFollower extends OneLog {
  readonly replica: Replica
  /** The messages that the replica has sent. */
  readonly sent: Message[]
  /** Sends records as the leader of a term, and waits for the answer. */
  append(
    request: Partial<AppendRequest>,
    values?: readonly (readonly [term: number, value: string])[],
  ): Promise<void>
  /** Lets both followers say that they hold everything below an offset. */
  match(endOffset: number): void
  /** Lets this replica win an election. It does not know yet what is committed. */
  elect(): Promise<void>
  /** Makes this replica the leader, which serves clients. */
  lead(): Promise<void>
}

export async function openOneFollower(): Promise<OneFollower> {
  const one = await openOneLog()
  const sent: Message[] = []
  const network: ReplicaNetwork = {
    catchUp: new CatchUpWindow(),
    throttle: { read: (_log, _nodeId, read) => read() },
    send: (_replica, message, attachment) => {
      sent.push(message)
      for (const ref of attachment?.refs ?? []) ref.release()
    },
    appended: replica => replica.replicate(),
    replicateSoon: replica => replica.replicate(),
    changed: () => {},
    isAlive: () => true,
    loadOf: () => undefined,
    confirm: async () => {},
    hasReadLease: () => false,
    lagLimit: 0,
    findPause: () => {},
  }
  const replica = new Replica('1.0', VOTERS, one.directory, one.log, network)
  const append: OneFollower['append'] = async (request, values = []) => {
    const previousOffset = request.previousOffset ?? one.log.endOffset
    const batches = values.map(([leaderEpoch, value], index) =>
      buildBatch([{ key: null, value: Buffer.from(value) }], {
        baseOffset: previousOffset + index,
        leaderEpoch,
      }),
    )
    const message: AppendRequest = {
      type: 'append request',
      from: '2.0',
      to: '1.0',
      term: 2,
      voters: VOTERS,
      previousOffset,
      previousTerm: one.log.epochs.epochAt(previousOffset - 1),
      endOffset: previousOffset + values.length,
      terms: values.map(([term], index) => ({ term, offset: previousOffset + index })),
      termStart: previousOffset,
      committedEnd: 0,
      heldByAllEnd: 0,
      startOffset: 0,
      isBase: false,
      ...request,
    }
    const before = sent.length
    replica.receive(message, Buffer.concat(batches), null)
    await vi.waitFor(() => expect(sent.length).toBeGreaterThan(before))
  }
  const answer = (from: string, content: object) => {
    const message = { from, to: '1.0', term: replica.term, voters: VOTERS, startOffset: 0, ...content }
    replica.receive(message as object as Message, Buffer.alloc(0), null)
  }
  const match = (endOffset: number) => {
    for (const from of ['2.0', '3.0']) answer(from, { type: 'append response', isMatch: true, endOffset })
  }
  const elect = async () => {
    replica.campaign()
    for (const isPreVote of [true, false]) {
      const isRequest = (message: Message) =>
        message.type === 'vote request' && message.isPreVote === isPreVote
      const request = await vi.waitUntil(() => sent.find(isRequest))
      answer('2.0', { type: 'vote response', isPreVote, isGranted: true, term: request.term })
    }
    await vi.waitUntil(() => replica.isLeader)
  }
  const lead = async () => {
    await elect()
    match(one.log.endOffset)
    await vi.waitUntil(() => replica.isServing)
  }
  return { ...one, replica, sent, append, match, elect, lead }
}
