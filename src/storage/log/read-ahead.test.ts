import { expect, test } from 'vitest'
import { ReadAhead } from './read-ahead.ts'

const MIB = 1 << 20

/** Returns a fake file. `given` has the positions of the pieces whose memory was released. */
function openFile() {
  const given: number[] = []
  const read = (position: number, length: number) => async () => {
    const ref = {
      buffer: Buffer.alloc(0),
      retain() {},
      release: () => void given.push(position),
    }
    return { buffer: Buffer.alloc(Math.min(length, 16), position), ref, whole: { bytes: 0, nextOffset: 0 } }
  }
  return { file: {}, given, read }
}

test('a piece is returned once, to a reader that wants the same length', async () => {
  const ahead = new ReadAhead()
  const { file, read, given } = openFile()
  ahead.begin(file, 7, 10, read(7, 10))
  expect(ahead.take(file, 8, 10)).toBeUndefined()
  expect((await ahead.take(file, 7, 10))?.buffer[0]).toBe(7)
  expect(ahead.take(file, 7, 10)).toBeUndefined()
  ahead.begin(file, 9, 10, read(9, 10))
  expect(ahead.take(file, 9, 11)).toBeUndefined()
  await Promise.resolve()
  expect(given).toEqual([9])
  expect(ahead.bytes).toBe(0)
})

test('pieces that wait for their readers are not replaced by newer ones', async () => {
  const ahead = new ReadAhead()
  const { file, read, given } = openFile()
  for (let position = 0; position < 20; position++) ahead.begin(file, position, MIB, read(position, MIB))
  expect(ahead.bytes).toBe(16 * MIB)
  expect(ahead.take(file, 16, MIB)).toBeUndefined()
  expect(await ahead.take(file, 0, MIB)).toBeDefined()
  expect(given).toEqual([])
})

test('a piece that no reader takes is dropped after four sweeps', async () => {
  const ahead = new ReadAhead()
  const { file, read, given } = openFile()
  for (let position = 0; position < 5; position++) {
    ahead.begin(file, position, MIB, read(position, MIB))
    ahead.sweep()
  }
  await Promise.resolve()
  expect(given).toEqual([0, 1])
  expect(ahead.bytes).toBe(3 * MIB)
})

test('a piece that exceeds the limit for all pieces is not read ahead', () => {
  const ahead = new ReadAhead()
  const { file, read } = openFile()
  ahead.begin(file, 0, MIB, read(0, MIB))
  ahead.begin(file, MIB, 17 * MIB, () => {
    throw new Error('it was read')
  })
  expect(ahead.bytes).toBe(MIB)
})
