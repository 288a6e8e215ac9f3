import { expect, test } from 'vitest'
import { CorruptionError } from '../base/disk.ts'
import {
  FRAME_HEADER_BYTES,
  findFrame,
  findLostFrame,
  framesIn,
  requireKnownVersion,
  sealFrame,
} from './frame.ts'
import { UnknownVersionError } from './sealed-file.ts'

const OWNER = Buffer.from('12345678')
const HEADER = { payloadBytes: 100, entries: 3, sequence: 2 ** 33, durable: -1 }

function frame(position: number, header = HEADER, owner = OWNER): Buffer {
  const bytes = Buffer.alloc(512, 'entries')
  sealFrame(bytes, header, owner, position)
  return bytes
}

test('a frame is found at its own position and by its own owner only', () => {
  const bytes = frame(1_024)
  expect(findFrame(bytes, 0, OWNER, 1_024)).toEqual(HEADER)
  expect(findFrame(bytes, 0, OWNER, 512)).toBeUndefined()
  expect(findFrame(bytes, 0, Buffer.from('other id'), 1_024)).toBeUndefined()
  expect(findFrame(bytes.subarray(0, FRAME_HEADER_BYTES + 99), 0, OWNER, 1_024)).toBeUndefined()
})

test('all whole frames in a part of a file are found, also after a damaged one', () => {
  const bytes = Buffer.concat([512, 1_024, 1_536].map(position => frame(position)))
  bytes[512 + 60]! ^= 1
  const found = [...framesIn(bytes, { alignment: 512, owner: OWNER, start: 512 })]
  expect(found).toEqual([
    { header: HEADER, at: 0 },
    { header: HEADER, at: 1_024 },
  ])
})

test('an unreadable sequence is corruption if a later frame knows that it was durable, and a torn write otherwise', () => {
  const missing = { sequence: 7, file: 'first.journal', position: 512 }
  const later = { ...HEADER, sequence: 9 }
  expect(findLostFrame(missing, { ...later, durable: 6 }, 'second.journal', 0)).toBeUndefined()
  expect(findLostFrame(missing, { ...later, durable: 7 }, 'second.journal', 0)).toBeInstanceOf(
    CorruptionError,
  )
})

test('a frame of another version is refused, and not taken for a torn write', () => {
  requireKnownVersion(frame(0), 'file')
  requireKnownVersion(Buffer.alloc(512), 'file')
  expect(() => requireKnownVersion(Buffer.from('LHJ2'), 'file')).toThrow(UnknownVersionError)
  // Before the first release, the write-ahead log had its own frame format, which began with `LHW1`.
  expect(() => requireKnownVersion(Buffer.from('LHW1'), 'file')).toThrow(UnknownVersionError)
})

test('frames are read that were written when the journal still counted the uses of its files', () => {
  const old =
    '4c484a31bbe60d4a0000004300000001000000000000000400000002000000000000000000000007313233343536373800000003030000000707' +
    '070707070707070707070707070700000003000000010000010000000000000000000000000500000000000000000000000900000000616263'
  const header = { payloadBytes: 67, entries: 1, sequence: 2 ** 33, durable: 7 }
  expect(findFrame(Buffer.from(old, 'hex'), 0, OWNER, 512)).toEqual(header)
})
