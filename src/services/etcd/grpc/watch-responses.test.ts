import { expect, test } from 'vitest'
import { EventType, KeyValue } from '../../../kv/messages.ts'
import { completeMessage, encodeMessage } from '../../../protocol/protobuf/protobuf-message.ts'
import { collectMessage } from '../../../protocol/protobuf/streamed-message.ts'
import { WatchResponse } from './watch-messages.ts'
import { fragmentsOf } from './watch-responses.ts'

const head = { watchId: 1n }
const putsOf = (sizes: readonly number[]) =>
  sizes.map((bytes, number) => {
    const kv = completeMessage(KeyValue, { value: Buffer.alloc(bytes) })
    return { type: EventType.PUT, kv, prevKv: undefined, number }
  })

async function cut(sizes: readonly number[], bytesMax: number) {
  const found: unknown[] = []
  for (const one of fragmentsOf(head, from => [putsOf(sizes).slice(from)], bytesMax)) {
    const { events, fragment } = await collectMessage(WatchResponse, one)
    found.push([events!.map(({ kv }) => kv!.value!.length), fragment === true])
  }
  return found
}

test('a large response is cut between its events, and all parts but the last say so', async () => {
  expect(await cut([400, 400, 400, 2_000, 1], 1_000)).toEqual([
    [[400, 400], true],
    [[400], true],
    [[2_000], true],
    [[1], false],
  ])
})

test('a response that is small enough stays whole', async () => {
  const { length } = encodeMessage(WatchResponse, { ...head, events: putsOf([400, 400]), fragment: true })
  expect(await cut([400, 400], length + 1)).toEqual([[[400, 400], false]])
  expect(await cut([400, 400], length)).toEqual([
    [[400], true],
    [[400], false],
  ])
})
