import { expect, test } from 'vitest'
import { expectsResponse } from './expects-response.ts'
import { encodeRequest } from './header.ts'
import { ApiVersions } from './messages/api-versions.ts'
import { Produce } from './messages/produce.ts'

const header = { correlationId: 1, clientId: 'orders' }
const frameOf = (parts: Buffer[]) => Buffer.concat(parts).subarray(4)
const produce = (version: number, acks: number, transactionalId: string | null = null) =>
  frameOf(encodeRequest(Produce, version, header, { transactionalId, acks, timeoutMs: 0, topicData: [] }))

test('only Produce with acks=0 expects no response, in every version', () => {
  for (let version = Produce.versions[0]; version <= Produce.versions[1]; version++) {
    const frames = [produce(version, 0), produce(version, 1), produce(version, -1, 'payments')]
    expect(frames.map(expectsResponse)).toEqual([false, true, true])
  }
  expect(expectsResponse(frameOf(encodeRequest(ApiVersions, 0, header, {})))).toBe(true)
})

test('a Produce request whose acks have not arrived may be one without a response', () => {
  expect(expectsResponse(produce(9, 1).subarray(0, 18))).toBe(false)
})
