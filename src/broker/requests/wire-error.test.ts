import { expect, test } from 'vitest'
import { type LogFields, silentLogger } from '../../base/logger.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { LimitHits } from '../../settings/limit-hits.ts'
import { wireErrorOf } from './wire-error.ts'

function failure(): Error {
  return Object.assign(new Error("EIO: i/o error, read '/data/t-0/0.log'"), {
    code: 'EIO',
    path: '/data/t-0/0.log',
  })
}

function answer(error: unknown): { errorCode: number; errorMessage: string | null; events: string[] } {
  const events: string[] = []
  const note = (fields: LogFields) => void events.push(`${fields.event} ${fields.file ?? ''}`)
  const logger = {
    ...silentLogger,
    limited: (_cause: string, fields: LogFields) => note(fields),
  }
  return { ...wireErrorOf(error, { logger, limitHits: new LimitHits() }), events }
}

test('a failing file is a storage error, and the log names the file', () => {
  expect(answer(failure())).toEqual({
    errorCode: ErrorCode.KAFKA_STORAGE_ERROR,
    errorMessage: 'the disk has failed',
    events: ['disk-error /data/t-0/0.log'],
  })
})

test('the log names the file even if the error already has a code', () => {
  const error = new KafkaError('KAFKA_STORAGE_ERROR', 't-0 cannot be read', { cause: failure() })
  expect(answer(error)).toEqual({
    errorCode: ErrorCode.KAFKA_STORAGE_ERROR,
    errorMessage: 't-0 cannot be read',
    events: ['disk-error /data/t-0/0.log'],
  })
})

test('an unexpected error is logged with its stack, and clients get UNKNOWN_SERVER_ERROR', () => {
  expect(answer(new TypeError('x is undefined'))).toEqual({
    errorCode: ErrorCode.UNKNOWN_SERVER_ERROR,
    errorMessage: null,
    events: ['unknown-error '],
  })
})

test('an error of Node that has a code is not blamed on the disk', () => {
  const error = Object.assign(new RangeError('the offset is out of range'), { code: 'ERR_OUT_OF_RANGE' })
  expect(answer(error)).toMatchObject({
    errorCode: ErrorCode.UNKNOWN_SERVER_ERROR,
    events: ['unknown-error '],
  })
})
