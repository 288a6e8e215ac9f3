import { expect, test } from 'vitest'
import { kafkaErrors } from '../../test/support/fixtures/kafka-reference.ts'
import { errorCodeOf } from './error-code-of.ts'
import { ErrorCode, type ErrorName, errorName, isRetriable, KafkaError } from './errors.ts'
import { DecodeError } from './reader.ts'

test('codes, names and retriable errors are the same as in Kafka', () => {
  expect(Object.entries(ErrorCode)).toEqual(kafkaErrors().map(({ name, code }) => [name, code]))
  for (const { name, code, retriable } of kafkaErrors()) {
    expect([name, errorName(code)]).toEqual([name, name])
    expect([name, isRetriable(code)]).toEqual([name, retriable])
    expect([name, new KafkaError(name as ErrorName).isRetriable]).toEqual([name, retriable])
  }
  expect([errorName(9999), isRetriable(9999)]).toEqual([undefined, false])
})

test('a KafkaError has its code, and any other error is UNKNOWN_SERVER_ERROR', () => {
  expect(errorCodeOf(new KafkaError('NOT_LEADER_OR_FOLLOWER'))).toBe(6)
  expect(errorCodeOf(new DecodeError('x', 'is odd', 0))).toBe(ErrorCode.INVALID_REQUEST)
  expect(errorCodeOf(new TypeError('oops'))).toBe(-1)
  expect(errorCodeOf('oops')).toBe(-1)
})

test('an error without a message shows its name in logs, but has no message for clients', () => {
  expect(new KafkaError('INVALID_CONFIG').message).toBe('INVALID_CONFIG')
  expect(new KafkaError('INVALID_CONFIG').detail).toBeNull()
  expect(new KafkaError('INVALID_CONFIG', 'so').detail).toBe('so')
  expect(new KafkaError('INVALID_CONFIG', 'retention.ms is no number').message).toBe(
    'retention.ms is no number',
  )
})

test('a message that quotes a long name is shortened to fit into a response', () => {
  const { message } = new KafkaError('INVALID_REQUEST', `no topic is named ${'é'.repeat(32_767)}`)
  expect(message).toMatch(/^no topic is named é+…$/)
  expect(Buffer.byteLength(message)).toBeLessThan(4_000)
})

test('a KafkaError has no stack trace, but other errors keep theirs', () => {
  expect(new KafkaError('INVALID_CONFIG').stack).not.toContain(' at ')
  expect(new TypeError('oops').stack).toContain('errors.test.ts')
})
