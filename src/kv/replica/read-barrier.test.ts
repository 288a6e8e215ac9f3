import { describe, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { KvError } from '../errors.ts'
import { ReadBarrier } from './read-barrier.ts'

/** Reads on a replica whose questions to the leader take 10 ms. */
function openReads() {
  const clock = new ManualClock()
  const state = { questions: 0, isCut: false, revision: 1 }
  const reads = new ReadBarrier({
    clock,
    catchUp: async () => {
      state.questions++
      await new Promise<void>(resolve => clock.after(10, resolve))
      if (state.isCut) throw new KvError('NO_LEADER')
    },
    whenRevision: async revision => {
      if (revision > state.revision) throw new KvError('TIMED_OUT')
    },
  })
  return { clock, state, reads }
}

test('a read that must see every write waits for a question that was asked after it', async () => {
  const { clock, state, reads } = openReads()
  const done: string[] = []
  const read = (name: string) => reads.wait({ level: 'index' }).then(() => done.push(name))
  void read('first')
  void read('of the same turn')
  await clock.advance(5)
  void read('while the question is under way')
  void read('another one')
  await clock.advance(6)
  expect(done).toEqual(['first', 'of the same turn'])
  await clock.advance(11)
  expect(done).toHaveLength(4)
  expect(state.questions).toBe(2)
})

describe('a local read', () => {
  test('asks nobody without bounds', async () => {
    const { state, reads } = openReads()
    await reads.wait({ level: 'local' })
    expect(state.questions).toBe(0)
  })

  test('with a maximum age asks only if too much time has passed since the last question', async () => {
    const { clock, state, reads } = openReads()
    const read = async () => {
      const done = reads.wait({ level: 'local', maxStalenessMs: 100 })
      await clock.advance(20)
      await done
    }
    await read()
    await read()
    await read()
    expect(state.questions).toBe(1)
    await clock.advance(100)
    await read()
    expect(state.questions).toBe(2)
  })

  test('is refused if its maximum age cannot be kept', async () => {
    const { clock, state, reads } = openReads()
    state.isCut = true
    const refused = expect(reads.wait({ level: 'local', maxStalenessMs: 100 })).rejects.toThrow('no leader')
    await clock.advance(20)
    await refused
  })

  test('waits for the revision that it must see', async () => {
    const { reads } = openReads()
    await reads.wait({ level: 'local', minRevision: 1 })
    await expect(reads.wait({ level: 'local', minRevision: 2 })).rejects.toThrow('timed out')
  })
})
