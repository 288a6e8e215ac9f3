import { expect, test, vi } from 'vitest'
import { NodeRandom } from './node-random.ts'

test('returns integers in range, and different bytes each time', () => {
  const random = new NodeRandom()
  for (let i = 0; i < 1_000; i++) {
    const word = random.u32()
    expect(Number.isInteger(word) && word >= 0 && word < 2 ** 32).toBe(true)
    const digit = random.below(3)
    expect([0, 1, 2]).toContain(digit)
  }
  expect(random.below(1)).toBe(0)
  expect(random.bytes(16)).toHaveLength(16)
  expect(random.bytes(16).equals(random.fork().bytes(16))).toBe(false)
})

test.each([
  ['is missing', { device: '/no/such/device' }],
  ['has too few bytes', { device: '/dev/null' }],
  ['would be an ordinary file, as on Windows', { device: '/dev/zero', platform: 'win32' }],
] as const)('takes its bytes from node:crypto if the device %s', (_, options) => {
  expect(new NodeRandom(options).bytes(16)).not.toEqual(Buffer.alloc(16))
})

test('draws without node:crypto, also after its first bytes are used up', () => {
  using load = vi.spyOn(process, 'getBuiltinModule')
  const random = new NodeRandom()
  const drawn = new Set(Array.from({ length: 2_000 }, () => random.below(2 ** 47)))
  expect(drawn.size).toBe(2_000)
  expect(() => random.below(0)).toThrow('positive integer')
  if (process.platform !== 'win32') expect(load).not.toHaveBeenCalledWith('node:crypto')
})
