/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { append, openOneLog } from '../../../test/support/fixtures/one-log.ts'
import { DeadDiskError } from '../../base/memory/memory-disk.ts'
import type { ReplicaHardState } from '../log/replica-checkpoint.ts'
import { emptyJournal } from './offline-directory.ts'

const VOTERS = { version: 3, members: ['1.0', '2.0', '3.1'], learners: [] }

test('a vote that a candidate has heard of survives a power cut before any later disk change', async () => {
  for (let changes = 1; ; changes++) {
    const one = await openOneLog()
    await append(one, [{ key: 'a', value: '1' }])
    const { identity } = one.log
    let told: ReplicaHardState | undefined
    let dead = false
    const last = one.disk.changes + changes
    one.disk.beforeChange = ({ number }) => {
      if (number < last) return
      dead = true
      throw new DeadDiskError('the machine has stopped')
    }
    const vote = async (term: number) => {
      const state = { term, vote: '2.0', voters: VOTERS, termStart: null }
      await one.directory.changeHardState(identity, state)
      if (!dead) told = state
    }
    // The votes and the checkpoints overlap. A checkpoint frees the journal that has the votes.
    const work = [one.directory.checkpoint(), vote(7), append(one, [{ key: 'b', value: '2' }])]
    await Promise.allSettled(work)
    await Promise.allSettled([vote(8), one.directory.checkpoint(), one.directory.checkpoint()])
    one.disk.beforeChange = undefined
    const again = await openOneLog({}, { disk: one.disk.crash() })
    if (told) {
      // `openOneLog` has begun another term.
      expect(again.directory.hardStateOf(identity)).toMatchObject({ voters: VOTERS })
      expect(again.log.term, `after ${changes} changes`).toBeGreaterThan(told.term)
    }
    if (!dead) return
  }
})

test('a vote during a checkpoint is in the next one, which frees the journal', async () => {
  for (let turns = 0; turns < 60; turns++) {
    const one = await openOneLog()
    await append(one, [{ key: 'a', value: '1' }])
    const checkpoint = one.directory.checkpoint()
    for (let turn = 0; turn < turns; turn++) await undefined
    const state = { term: 7, vote: '2.0', voters: VOTERS, termStart: null }
    await Promise.all([checkpoint, one.directory.changeHardState(one.log.identity, state)])
    await one.directory.checkpoint()
    const again = await openOneLog({}, { disk: one.disk.crash() })
    expect(again.log.term, `after ${turns} turns`).toBe(8)
  }
})

test('a replica that the metadata does not know is kept with all records, and removed once the metadata has removed it', async () => {
  const one = await openOneLog()
  const other = { topicId: Buffer.alloc(16, 9), partition: 0, incarnation: 0 }
  const log = await one.directory.openLog(other, 'other', one.log.settings, { term: 2, offset: 30 })
  await one.directory.beginTerm(log)
  expect(one.directory.followedTo).toBe(30)
  await append({ ...one, log }, [{ key: 'only in the journal', value: '' }])
  const disk = one.disk.crash()
  const unaware = await openOneLog({}, { disk })
  expect(unaware.directory.followedTo).toBe(30)
  expect(unaware.directory.findLog(other)?.endOffset).toBe(1)
  await unaware.close()
  const aware = await openOneLog(
    {},
    { disk: unaware.disk, isObsolete: ({ addedAt }) => addedAt?.offset === 30 },
  )
  expect(aware.directory.holds(other)).toBe(false)
  expect((await aware.disk.list('/data')).filter(name => name.startsWith('other'))).toEqual([])
})

test('a replica without records keeps its vote while the metadata does not know it yet', async () => {
  const one = await openOneLog()
  const other = { topicId: Buffer.alloc(16, 9), partition: 0, incarnation: 0 }
  await one.directory.openLog(other, 'other', one.log.settings, { term: 2, offset: 30 })
  const state = { term: 7, vote: '2.0', voters: VOTERS, termStart: null }
  await one.directory.changeHardState(other, state)
  await one.directory.checkpoint()
  const again = await openOneLog({}, { disk: one.disk.crash(), followsOthers: true })
  expect(again.directory.hardStateOf(other)).toMatchObject(state)
})

test('an offline tool does not revive a removed replica, whose folder name a newer topic has', async () => {
  const one = await openOneLog()
  const [old, next] = [8, 9].map(byte => ({ topicId: Buffer.alloc(16, byte), partition: 0, incarnation: 0 }))
  await one.directory.openLog(old!, 'other', one.log.settings)
  await one.directory.removeLog(old!)
  const log = await one.directory.openLog(next!, 'other', one.log.settings)
  await one.directory.beginTerm(log)
  await append({ ...one, log }, [{ key: 'a', value: '1' }])
  await log.sync()
  const disk = one.disk.crash()
  const identity = { clusterId: 'c', nodeId: 1, directoryId: one.directory.directoryId }
  expect(await emptyJournal({ disk, clock: one.clock, root: '/data', identity })).toEqual([])
  expect((await disk.list('/data')).filter(name => name.startsWith('other'))).toEqual(['other-0'])
  const again = await openOneLog({}, { disk, followsOthers: true })
  expect(again.directory.holds(old!)).toBe(false)
  expect(again.directory.findLog(next!)?.endOffset).toBe(1)
})
