/**
 * Checks what a request to the key-value store may cost, before and after the login.
 *
 * @module-tag system
 */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { prefixOf } from '../../src/base/grpc/grpc-messages.ts'
import { parseLosslessJson } from '../../src/base/json/json-parser.ts'
import { PutRequest, TxnRequest } from '../../src/kv/messages.ts'
import { protobufFromJson } from '../../src/protocol/protobuf/json-message.ts'
import {
  bytes,
  decodeMessage,
  encodeMessage,
  int64,
  message,
  string,
} from '../../src/protocol/protobuf/protobuf-message.ts'
import { ProtobufWriter } from '../../src/protocol/protobuf/protobuf-writer.ts'
import { StoreBroker } from '../support/fixtures/store-broker.ts'

const REFLECTION = '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo'
const symbolOfDots = (count: number) => encodeMessage({ symbol: string(4) }, { symbol: '.'.repeat(count) })

describe('with SASL and ACLs', () => {
  const ADMIN = { authorization: `Basic ${btoa('admin:admin-secret')}` }
  const start = () =>
    StoreBroker.start({
      listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
      'loggerhead.users': 'admin:admin-secret',
    })

  test.each([1, 200_000])('reflection for a symbol of %i dots needs a login', async dots => {
    const { port } = await start()
    await expect(port.call(REFLECTION, symbolOfDots(dots))).rejects.toThrow('user name is empty')
    await port.call(REFLECTION, symbolOfDots(dots), ADMIN)
  })

  test.each(['KV/Put', 'Auth/Authenticate', 'Watch/Watch'])(
    "a stranger's large %s is refused before it has arrived",
    async name => {
      const { port } = await start()
      await port.call('/etcdserverpb.Auth/AuthStatus')
      const call = await port.open(`POST /etcdserverpb.${name}`, { 'content-type': 'application/grpc' })
      await call.write(prefixOf(1 << 20))
      expect((await call.whole()).headers['grpc-message']).toContain('user name is empty')
    },
  )

  test.each([
    ['POST /v3/kv/put', 400],
    ['PUT /kv/v1/keys/a', 401],
    ['GET /health', 413],
  ])("a stranger's large body for %s gets status %i before it has arrived", async (line, status) => {
    const { port } = await start()
    const announced = await port.open(line, { 'content-length': '1000000' })
    expect((await announced.whole()).status).toBe(status)
    const endless = await port.open(line)
    await endless.write(Buffer.alloc(20_000))
    expect((await endless.whole()).status).toBe(status)
  })

  test('a user can log in without a content-length, and write large values', async () => {
    const { port } = await start()
    const login = await port.fetch('POST /v3/auth/authenticate', '{"name":"admin","password":"admin-secret"}')
    const { token } = JSON.parse(String(login.body))
    const value = Buffer.alloc(1 << 20)
    await port.call('/etcdserverpb.KV/Put', encodeMessage(PutRequest, { key: Buffer.from('a'), value }), {
      token,
    })
    expect((await port.fetch('PUT /kv/v1/keys/a', value, ADMIN)).status).toBe(204)
  })
})

test('reflection does not look up each prefix of a symbol', async () => {
  const { port } = await StoreBroker.start()
  await port.call(REFLECTION, symbolOfDots(1))
  const searches = vi.spyOn(String.prototype, 'lastIndexOf')
  const response = await port.call(REFLECTION, symbolOfDots(5_000))
  const { length } = searches.mock.calls
  searches.mockRestore()
  expect(length).toBeLessThan(100)
  expect(decodeMessage({ error: message(7, { code: int64(1) }) }, response).error).toEqual({ code: 5 })
})

test('packed numbers count towards the limit on fields', async () => {
  const { port } = await StoreBroker.start()
  const watch = await port.converse('/etcdserverpb.Watch/Watch')
  await watch.send(
    encodeMessage(
      { create: message(1, { filters: bytes(5) }) },
      { create: { filters: Buffer.alloc(200_000) } },
    ),
  )
  await expect(watch.responses.next()).rejects.toThrow('more than 100000 fields')
})

test('nested transactions share one limit on fields', async () => {
  const store = await StoreBroker.start()
  const unknownFields = Buffer.alloc(2 * 60_000, Buffer.of(15 << 3, 0))
  const send = (count: number) =>
    store.call('KV/Txn', TxnRequest, { success: Array(count).fill({ txn: unknownFields }) }, {})
  await send(1)
  await expect(send(2)).rejects.toThrow('more than 100000 fields')
})

test.each([3, 100])('a transaction in JSON that is %i levels deep is encoded once', depth => {
  let text = '{"success":[{"request_put":{"key":"YQ=="}}]}'
  let expected = encodeMessage(TxnRequest, { success: [{ put: { key: Buffer.from('a') } }] })
  for (let level = 0; level < depth; level++) {
    text = `{"success":[{"request_txn":${text}}]}`
    expected = encodeMessage(TxnRequest, { success: [{ txn: expected }] })
  }
  const encodings = vi.spyOn(ProtobufWriter.prototype, 'finish')
  onTestFinished(() => encodings.mockRestore())
  const txn = protobufFromJson(TxnRequest, parseLosslessJson(text))
  expect(encodings).toHaveBeenCalledTimes(1)
  expect(encodeMessage(TxnRequest, txn)).toEqual(expected)
})
