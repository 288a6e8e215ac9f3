import { expect, test } from 'vitest'
import { list, string, struct, uint32, XdrReader, XdrWriter } from './xdr.ts'

const entries = list(struct({ name: string(255), cookie: uint32 }))

function encode(values: readonly { name: string; cookie: number }[]): Buffer {
  const writer = new XdrWriter()
  entries.write(writer, values)
  return Buffer.concat(writer.finish())
}

test('writes the fields of a struct in their order, and pads a name with zeros', () => {
  const words = ['00000001', '00000002', '61ff0000', '00000007', '00000000']
  expect(encode([{ cookie: 7, name: 'a\xff' }]).toString('hex')).toBe(words.join(''))
})

test('keeps names of every length, wherever a chunk of the output ends', () => {
  for (let shift = 0; shift < 80; shift += 4) {
    const lengths = [shift, ...Array.from({ length: 256 }, (_, length) => length)]
    const values = lengths.map((length, cookie) => ({ name: ''.padEnd(length, `${cookie}\xe9`), cookie }))
    expect(new XdrReader(encode(values)).last(entries)).toEqual(values)
  }
})
