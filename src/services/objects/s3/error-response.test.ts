import { expect, test } from 'vitest'
import { CorruptionError } from '../../../base/disk.ts'
import { HttpError } from '../../../base/http/http.ts'
import { silentLogger } from '../../../base/logger.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { s3Error } from '../state/errors.ts'
import { errorResponse, toS3Error } from './error-response.ts'

test.each<[Error, number, string]>([
  [new KafkaError('LEADER_NOT_AVAILABLE'), 503, 'ServiceUnavailable'],
  [new KafkaError('KAFKA_STORAGE_ERROR'), 507, 'InsufficientStorage'],
  [new KafkaError('UNKNOWN_TOPIC_ID'), 404, 'NoSuchBucket'],
  [new KafkaError('UNSUPPORTED_VERSION', 'run the upgrade'), 501, 'run the upgrade'],
  [new HttpError({ status: 408 }), 400, 'RequestTimeout'],
  [Object.assign(new Error('secret'), { code: 'ENOSPC' }), 507, 'InsufficientStorage'],
  [new CorruptionError('/secret', 0, 'wrong CRC'), 500, 'is corrupt'],
  [new TypeError('secret'), 500, 'InternalError'],
  [s3Error('NoSuchKey', undefined, { Key: '<' }), 404, '<Key>&lt;</Key><RequestId>id</RequestId>'],
])('%s becomes status %i with %s', (error, status, text) => {
  const response = errorResponse(toS3Error(error, silentLogger), 'id')
  expect(response).toMatchObject({ status, body: expect.stringContaining(text) })
  expect(response.body).not.toContain('secret')
  expect(response.headers?.['retry-after']).toBe(status === 503 ? '1' : undefined)
})
