/** Tests how a replica carries out what its group asks for. `raft/testdata` has the rules of the group. */
import { expect, test, vi } from 'vitest'
import { openOneFollower } from '../../../test/support/fixtures/one-follower.ts'
import { append, openOneLog } from '../../../test/support/fixtures/one-log.ts'
import { buildBatch } from '../../protocol/record.ts'
import { RaftLogView } from './raft-log-view.ts'

test('accepts the line of a term together with the first records of this term', async () => {
  const { log, append, sent } = await openOneFollower()
  await append({ term: 4, termStart: 1 }, [
    [3, 'before the line'],
    [4, 'after it'],
  ])
  expect(log.epochs.entries).toEqual([
    { epoch: 3, startOffset: 0 },
    { epoch: 4, startOffset: 1 },
  ])
  expect(sent.at(-1)).toMatchObject({ type: 'append response', isMatch: true, endOffset: 2 })
})

test('removes the records of a deposed leader as soon as the disk has room for it', async () => {
  const { disk, log, append, sent } = await openOneFollower()
  await append({ term: 2 }, [[2, 'replaced']])
  // Records are copied from the journal to the segment before the segment is truncated.
  disk.fail({ on: 'write', path: '.log', code: 'ENOSPC' })
  const request = { term: 3, previousOffset: 0, previousTerm: -1, termStart: 0 }
  const first = append(request, [[3, 'kept']])
  await vi.waitFor(() => expect(sent.length).toBeGreaterThan(0))
  await append(request, [[3, 'kept']])
  await first
  expect(log.epochs.entries).toEqual([{ epoch: 3, startOffset: 0 }])
  expect(sent.at(-1)).toMatchObject({ type: 'append response', isMatch: true, endOffset: 1 })
})

test('sends the whole batch whose first records were deleted', async () => {
  const one = await openOneLog()
  await append(one, [
    { key: 'a', value: '1' },
    { key: 'b', value: '2' },
    { key: 'c', value: '3' },
  ])
  await one.log.moveStart(1)
  expect(new RaftLogView(one.log)).toMatchObject({ startOffset: 1, baseOffset: 0 })
})

test('does not wait for followers after it has lost its leadership', async () => {
  const { replica } = await openOneFollower()
  await expect(replica.followers?.whenDeletedBelow(1)).rejects.toThrow('the leader has changed')
  await expect(replica.followers?.whenSyncedBy(2, 1)).rejects.toThrow('the leader has changed')
})

test('still has news for followers that hold a record which the leader itself has not written yet', async () => {
  const { replica, disk, lead, match, clock } = await openOneFollower()
  await lead()
  replica.followers?.nudge(clock.mono(), 1_000)
  expect(replica.followers?.nudge(clock.mono(), 1_000)).toBe(false)
  const write = Promise.withResolvers<void>()
  disk.fail({ on: 'write', path: 'journal', wait: () => write.promise })
  const { flight } = replica.append(buildBatch([{ value: 'a' }]))
  match(1)
  expect(replica.followers?.nudge(clock.mono(), 1_000)).toBe(true)
  write.resolve()
  await flight.committed
})

test('serves nobody until a majority holds the beginning of its term', async () => {
  const { replica, elect, match, log } = await openOneFollower()
  await elect()
  expect(() => replica.requireServing()).toThrow('has a new leader')
  match(log.endOffset)
  await vi.waitUntil(() => replica.isServing)
  replica.requireServing()
})
