import { expect, test } from 'vitest'
import { decodeFrom } from '../../protocol/codec.ts'
import { encodePeerMessage, FrameKind, openFrame } from './peer-frame.ts'
import { ForwardedRequest, ForwardedResponse } from './peer-messages.ts'

test.each([0, 100, 5_000, 100_000, 3_000_000])(
  'a forwarded request of %d bytes arrives as it was sent',
  size => {
    const frame = Buffer.alloc(size, 'request')
    const client = { user: 'alice', userId: 'id', clientHost: '::1', clientPort: 2, listenerName: 'A' }
    const request = { id: 1, ...client, frame, clockId: 3, deadline: 4, method: 5 }
    const sent = Buffer.concat(encodePeerMessage(FrameKind.REQUEST, ForwardedRequest, request))
    expect(decodeFrom(openFrame(sent.subarray(4)).reader, ForwardedRequest, 0)).toEqual(request)

    const response = { id: 1, errorCode: 0, metadataEnd: 7, frame, clockId: 3, time: 4, isExpired: false }
    const answered = Buffer.concat(encodePeerMessage(FrameKind.RESPONSE, ForwardedResponse, response))
    expect(decodeFrom(openFrame(answered.subarray(4)).reader, ForwardedResponse, 0)).toEqual(response)
  },
)
