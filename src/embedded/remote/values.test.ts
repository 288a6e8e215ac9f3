import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { seed } from '../../../test/support/harness/seeds.ts'
import { KvError } from '../../kv/errors.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { decodeError, decodeValue, encodeError, encodeValue } from './values.ts'

const sent = (value: unknown) => decodeValue(JSON.parse(JSON.stringify(encodeValue(value))))
const thrown = (error: unknown) => decodeError(JSON.parse(JSON.stringify(encodeError(error))))

test('plain data arrives as it was, whatever its keys are', () => {
  const numbers = fc.double().filter(number => !Object.is(number, -0))
  const bytes = fc.uint8Array().map(Buffer.from)
  const values = [fc.constantFrom(undefined, null, true, 'bytes'), fc.string(), fc.bigInt(), numbers, bytes]
  const key = fc.constantFrom('$', 'is', '__proto__', 'key')
  fc.assert(
    fc.property(fc.anything({ key, values }), value => void expect(sent(value)).toEqual(value)),
    { seed },
  )
})

test('a value with toJSON arrives as JSON would have it', () => {
  expect(sent({ at: new Date(0) })).toEqual({ at: '1970-01-01T00:00:00.000Z' })
})

test.each([
  new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', 'there is no topic t'),
  new KvError('LEASE_NOT_FOUND', 'of 7'),
  new TypeError('wrong'),
  Object.assign(new Error('in use'), { name: 'LockedError', code: 'EBUSY' }),
])('a $name arrives with its class and its fields', error => {
  expect(thrown(error)).toStrictEqual(error)
})
