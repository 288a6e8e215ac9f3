import { expect, test } from 'vitest'
import { int64 } from '../../../protocol/protobuf/protobuf-message.ts'
import { rpcMethodOf, streaming } from './method.ts'

test('a response that several clients get is encoded once', async () => {
  const shared = { id: 7 }
  const method = rpcMethodOf(
    streaming({}, { id: int64(1) }, async stream => {
      await stream.send(shared)
      await stream.send({ id: 8 })
    }),
  )
  const sent: Buffer[] = []
  const call = {
    headers: () => undefined,
    requests: (async function* () {})(),
    send: async (response: Buffer) => void sent.push(response),
    signal: new AbortController().signal,
  }
  if (!('stream' in method)) throw new Error('the method has no stream')
  await method.stream(call)
  await method.stream(call)
  expect(sent.map(bytes => [...bytes])).toEqual([
    [8, 7],
    [8, 8],
    [8, 7],
    [8, 8],
  ])
  expect(sent[2]).toBe(sent[0])
})
