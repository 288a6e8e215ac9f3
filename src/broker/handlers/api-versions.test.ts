import { expect, test } from 'vitest'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { apis } from '../../protocol/catalogue.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { Reader } from '../../protocol/reader.ts'
import { isOwnApi } from '../../protocol/schema.ts'
import { handlers } from './index.ts'

/** Two APIs are listed only while a client metrics subscription exists, and one is for brokers only. */
const UNLISTED_APIS = 3
const kafkaHandlers = handlers.filter(({ api }) => !isOwnApi(api))

test('returns the served APIs in every version', async () => {
  const { client } = await startLiveBroker()
  for (let version = 0; version <= 5; version++) {
    const body = { clientSoftwareName: 'test', clientSoftwareVersion: '1.0' }
    const answer = await client.request(ApiVersions, version, body)
    expect(answer.errorCode).toBe(0)
    expect(answer.apiKeys).toHaveLength(kafkaHandlers.length - UNLISTED_APIS)
    expect(answer.apiKeys.find(one => one.apiKey === 0)).toEqual({ apiKey: 0, minVersion: 0, maxVersion: 13 })
  }
})

test("lists Loggerhead's own APIs to a client that asks for them, each with a key of its own", async () => {
  const { client } = await startLiveBroker()
  const body = { clientSoftwareName: 'test', clientSoftwareVersion: '1.0', includeOwnApis: true }
  const { apiKeys } = await client.request(ApiVersions, 3, body)
  expect(new Set(apiKeys.map(({ apiKey }) => apiKey)).size).toBe(handlers.length - UNLISTED_APIS)
})

test('serves every advertised API at every version that Kafka 4.4 accepts', () => {
  for (const { api, versions } of kafkaHandlers) {
    const [first, last] = apis.find(one => one.key === api.key)!.versions
    const newest = api.name === 'InitProducerId' ? 5 : last // Kafka 4.4 refuses InitProducerId v6 as unstable
    expect([api.name, versions[1]]).toEqual([api.name, newest])
    expect(versions[0]).toBe(api.name === 'Produce' ? 0 : first)
  }
})

test('answers a request in an unknown version in version 0, with error 35 and the served APIs', async () => {
  const { client } = await startLiveBroker()
  // This is a request of a newer client with header version 2. It has API key 18, version 127, correlation id
  // 5, client id "c", no tagged fields, and a body that the broker does not know.
  const frame = Buffer.from('00000000' + '0012' + '007f' + '00000005' + '000163' + '00' + 'cafe', 'hex')
  frame.writeInt32BE(frame.length - 4, 0)
  const bytes = client.answerBytes(5)
  client.send(frame)
  const answer = decodeFrom(new Reader(await bytes), ApiVersions.response, 0)
  expect(answer.errorCode).toBe(ErrorCode.UNSUPPORTED_VERSION)
  expect(answer.apiKeys).toHaveLength(kafkaHandlers.length - UNLISTED_APIS)
})

test('the response header never has tagged fields', async () => {
  const { client } = await startLiveBroker()
  const body = Buffer.from(`05${Buffer.from('test').toString('hex')}023100`, 'hex')
  const header = Buffer.from('0012' + '0003' + '00000009' + '0000' + '00', 'hex')
  const size = Buffer.alloc(4)
  size.writeInt32BE(header.length + body.length)
  const answer = client.answerBytes(9)
  client.send(Buffer.concat([size, header, body]))
  // The old header format ends with the correlation id, so the error code comes next.
  expect((await answer).readInt16BE(0)).toBe(ErrorCode.NONE)
})

test('refuses a client with an invalid software name', async () => {
  const { client } = await startLiveBroker()
  const answer = await client.request(ApiVersions, 3, {
    clientSoftwareName: 'a\r\nb',
    clientSoftwareVersion: '1',
  })
  expect(answer.errorCode).toBe(ErrorCode.INVALID_REQUEST)
})

test('sends a client back to its bootstrap servers if it expects another cluster or node', async () => {
  const { client } = await startLiveBroker()
  const { clusterId } = await client.request(Metadata, 12, { topics: [] })
  const codeFor = async (clusterId: string | null, nodeId: number) => {
    const body = { clientSoftwareName: 'test', clientSoftwareVersion: '1.0', clusterId, nodeId }
    return (await client.request(ApiVersions, 5, body)).errorCode
  }
  expect(await codeFor(clusterId, 1)).toBe(ErrorCode.NONE)
  expect(await codeFor(clusterId, 2)).toBe(ErrorCode.REBOOTSTRAP_REQUIRED)
  expect(await codeFor('other', 1)).toBe(ErrorCode.REBOOTSTRAP_REQUIRED)
  expect(await codeFor(clusterId, -1)).toBe(ErrorCode.INVALID_REQUEST)
  expect(await codeFor(null, 1)).toBe(ErrorCode.INVALID_REQUEST)
})
