import { expect, test } from 'vitest'
import { readIndexes, readSchemaId, writePrefix } from './wire-format.ts'

const bytes = (hex: string) => Buffer.from(hex.replaceAll(' ', ''), 'hex')

test.each([
  ['AVRO', [], '00 00000107'],
  ['PROTOBUF', [0], '00 00000107 00'],
  ['PROTOBUF', [1], '00 00000107 02 02'],
  ['PROTOBUF', [0, 64], '00 00000107 04 00 8001'],
] as const)('the prefix of %s with the indexes %j is %s', (type, indexes, hex) => {
  const prefix = writePrefix(263, type, indexes)
  expect(prefix).toEqual(bytes(hex))
  expect(readSchemaId(prefix, false)).toBe(263)
  expect(readIndexes(prefix, type === 'PROTOBUF')).toEqual({ indexes, end: prefix.length })
})

test('only a header can have a GUID, and the indexes follow it there', () => {
  const header = bytes('01 095d71cf12556b9d5e330ad575b3df5d 02 04')
  expect(readSchemaId(header, true)).toBe('095d71cf-1255-6b9d-5e33-0ad575b3df5d')
  expect(readIndexes(header, true)?.indexes).toEqual([2])
  expect(readSchemaId(header, false)).toBeUndefined()
})

test.each(['', '00 000001', '01 00', '02 00000001'])('finds no id in "%s"', hex => {
  expect(readSchemaId(bytes(hex), true)).toBeUndefined()
})

test.each(['', '01', '04 02', '02 03', 'feffff0f', '02 ffffffffff01'])('refuses the indexes "%s"', hex => {
  expect(readIndexes(bytes(`00 00000001 ${hex}`), true)).toBeUndefined()
})
