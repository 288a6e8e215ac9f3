import { expect, test } from 'vitest'
import { BufferPool } from '../../base/buffer-pool.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import { encodeInPool, FrameKind, openFrame } from './peer-frame.ts'
import { CallRequest, CallResponse } from './peer-messages.ts'

test.each([0, 100, 5_000, 100_000, 3_000_000])('a call of %d bytes arrives as it was sent', size => {
  const pool = new BufferPool()
  const body = Buffer.alloc(size, 'request')
  const partition = { topicId: Buffer.alloc(16, 7).toString('base64url'), index: 2 }
  const request = {
    id: 1,
    featureId: 0xffff,
    methodId: 0xffff_ffff,
    partition,
    body,
    clockId: 3,
    deadline: 4,
  }
  const sent = Buffer.concat(encodeInPool(pool, FrameKind.REQUEST, CallRequest, request).parts)
  expect(decodeFrom(openFrame(sent.subarray(4)).reader, CallRequest, 0)).toEqual(request)

  const response = { id: 1, errorCode: 0, metadataEnd: 7, body, clockId: 3, time: 4, status: 0, servingMs: 5 }
  const answered = Buffer.concat(encodeInPool(pool, FrameKind.RESPONSE, CallResponse, response).parts)
  expect(decodeFrom(openFrame(answered.subarray(4)).reader, CallResponse, 0)).toEqual(response)
})
