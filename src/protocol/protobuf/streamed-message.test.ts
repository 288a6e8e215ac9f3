import { expect, test } from 'vitest'
import { collectRpcMessage } from '../../../test/support/clients/rpc-message.ts'
import { protobufToJson } from './json-message.ts'
import {
  bytes,
  decodeMessage,
  encoded,
  encodeMessage,
  int64,
  message,
  type ProtobufFields,
  repeated,
} from './protobuf-message.ts'
import {
  collectMessage,
  encodeStreamed,
  PART_BYTES,
  StreamedMessage,
  sharePart,
  streamJson,
} from './streamed-message.ts'

const Page = { lines: repeated(bytes(1)), lineCount: int64(2) }
const Book = {
  pages: repeated(message(1, Page)),
  sequel: encoded(2, { fields: (): ProtobufFields => Book }),
  year: int64(3),
}

function pageOf(lines: readonly Buffer[]) {
  const counts = { readings: 0, releases: 0 }
  const page = new StreamedMessage<typeof Page>(
    async function* () {
      counts.readings++
      for (const line of lines) yield { lines: [line] }
      yield { lines: [], lineCount: lines.length }
    },
    () => counts.releases++,
  )
  return { page, counts, whole: { lines, lineCount: lines.length } }
}

function bookOf() {
  const long = pageOf([Buffer.alloc(300, 'a'), Buffer.from('b')])
  const sequel = new StreamedMessage<typeof Book>(async function* () {
    yield ['pages', long.page]
  })
  const empty = pageOf([]).page
  const book = new StreamedMessage<typeof Book>(async function* () {
    yield { pages: [{ lineCount: 7 }] }
    yield ['pages', long.page]
    yield ['pages', empty]
    yield ['sequel', sequel]
    yield { year: 1979 }
  })
  const pages = [{ lineCount: 7 }, long.whole, { lines: [], lineCount: 0 }]
  return { book, whole: { pages, sequel: encodeMessage(Book, { pages: [long.whole] }), year: 1979 } }
}

test('the parts of nested messages have the same bytes as the whole message', async () => {
  const { book, whole } = bookOf()
  expect(await collectRpcMessage(encodeStreamed(Book, book))).toEqual(encodeMessage(Book, whole))
})

test('the pieces of JSON are the same text as that of the whole message', async () => {
  const { book, whole } = bookOf()
  let text = ''
  for await (const piece of streamJson(Book, book)) text += piece
  expect(text).toBe(JSON.stringify(protobufToJson(Book, whole)))
})

test('a caller in this process can collect the whole message', async () => {
  const { book, whole } = bookOf()
  expect(encodeMessage(Book, await collectMessage(Book, book))).toEqual(encodeMessage(Book, whole))
})

test.each([
  { parts: 3, readings: 1 },
  { parts: 5, readings: 2 },
])('a message of $parts parts is read $readings times, and released once', async ({ parts, readings }) => {
  const { page, counts } = pageOf(Array.from({ length: parts }, () => Buffer.alloc(PART_BYTES)))
  const encoding = encodeStreamed(Page, page)
  expect(
    decodeMessage(
      Page,
      await collectRpcMessage({ ...encoding, measure: () => encoding.measure(4 * PART_BYTES) }),
    ).lines,
  ).toHaveLength(parts)
  page.release()
  expect(counts).toEqual({ readings, releases: 1 })
})

test('measuring ends when the message is released', async () => {
  const encoding = encodeStreamed(Page, pageOf([Buffer.from('a')]).page)
  const measuring = encoding.measure(0)
  encoding.release()
  await expect(measuring).rejects.toThrow('no longer being read')
})

test('measuring stops at the size that no client could take', async () => {
  const part = sharePart({ lines: [Buffer.alloc(1 << 20)] })
  let parts = 0
  const page = new StreamedMessage<typeof Page>(async function* () {
    for (; parts < 20_000; parts++) yield part
  })
  expect(await encodeStreamed(Page, page).measure(0)).toBeGreaterThan(2 ** 31)
  expect(parts).toBe(2_048)
})
