import { expect, test } from 'vitest'
import { CompareResult, CompareTarget } from '../../kv/messages.ts'
import { linesOf } from '../terminal.ts'
import { parseCompare, parseOperation, readTransactionPart, splitArguments } from './transaction-input.ts'

async function* chunks(...texts: string[]) {
  for (const text of texts) yield Buffer.from(text)
}

test('reads a part up to an empty line, wherever the input is cut', async () => {
  const lines = linesOf(chunks('on', 'e\n  two \n', '\nthree\n'))
  expect(await readTransactionPart(lines, line => line)).toEqual(['one', 'two'])
  await expect(readTransactionPart(lines, line => line)).rejects.toThrow('EOF')
})

test('reads compares by all their names', () => {
  const key = Buffer.from('k')
  const mod = { target: CompareTarget.MOD, modRevision: 5, result: CompareResult.GREATER, key }
  expect(parseCompare('mod("k") > "5"')).toEqual(mod)
  expect(parseCompare('m("k") > "5"')).toEqual(mod)
  expect(parseCompare('lease("k") != "7f"')).toMatchObject({ lease: 0x7fn, result: CompareResult.NOT_EQUAL })
  expect(parseCompare('val("k") = "\\xff"')).toMatchObject({ value: Buffer.from([0xff]) })
})

test.each([
  ['value', 'malformed comparison: value'],
  ['mod("k") >= "5"', 'unknown operator >='],
  ['mod("k") = "five"', 'invalid txn compare request'],
  ['size("k") = "5"', 'unknown target size'],
])('refuses the compare %s', (line, message) => {
  expect(() => parseCompare(line)).toThrow(message)
})

test('splits a line into arguments with quotes', () => {
  expect(splitArguments(`put 'a "b"' "c\\n d" --prev-kv`)).toEqual(['put', 'a "b"', 'c\n d', '--prev-kv'])
})

test('reads operations with their options', async () => {
  expect(await parseOperation('put k "a b" --lease=1f --prev-kv')).toMatchObject({
    put: { key: Buffer.from('k'), value: Buffer.from('a b'), lease: 0x1fn, prevKv: true },
  })
  expect(await parseOperation('get k --prefix --limit 3')).toMatchObject({
    range: { rangeEnd: Buffer.from('l'), limit: 3 },
  })
  expect(await parseOperation('del k l')).toMatchObject({ deleteRange: { rangeEnd: Buffer.from('l') } })
  await expect(parseOperation('watch k')).rejects.toThrow('invalid txn request: watch k')
  await expect(parseOperation('get k --unknown')).rejects.toThrow('invalid txn request')
})
