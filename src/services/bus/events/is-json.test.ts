import { expect, test } from 'vitest'
import { isJson, isJsonInSteps } from './is-json.ts'

const SAMPLE = ' {"a\\u00e9\\n": [-0.10e+5, 12E3, true, {}, [ ], "ü"],\t"" :null, "b":false}\r\n'

function parses(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

test('agrees with JSON.parse on a sample with any one character cut, added or replaced', () => {
  const texts = [...SAMPLE].flatMap((_, at) => [
    SAMPLE.slice(0, at),
    SAMPLE.slice(at),
    ...['', ...'"\\,:[]{}01-.eu \n\0x'].flatMap(added =>
      [at, at + 1].map(rest => SAMPLE.slice(0, at) + added + SAMPLE.slice(rest)),
    ),
  ])
  texts.push('0', '-', '1.', '"', '"a"', 'nul', '1 1', '\ufeff1')
  expect(texts.filter(text => isJson(Buffer.from(text)) !== parses(text))).toEqual([])
})

test('refuses invalid UTF-8, and more than 1,000 levels', () => {
  const nested = (depth: number) => Buffer.from('['.repeat(depth) + ']'.repeat(depth))
  expect([Buffer.from('"\xff"', 'latin1'), nested(1_000), nested(1_001)].map(isJson)).toEqual([
    false,
    true,
    false,
  ])
})

test('a large text is checked in steps, even within one string', async () => {
  let pauses = 0
  const budget = { pause: () => void pauses++ }
  const text = Buffer.from(JSON.stringify([{ a: '\0é'.repeat(300_000) }]))
  expect([await isJsonInSteps(text, budget), pauses]).toEqual([true, 10])
  expect(await isJsonInSteps(text.subarray(0, -1), budget)).toBe(false)
})
