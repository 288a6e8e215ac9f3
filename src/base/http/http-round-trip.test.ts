import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Connection } from '../network.ts'
import { HttpClientStream, httpRoundTrip } from './http-round-trip.ts'

const OK = 'HTTP/1.1 200 OK\r\n'
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`

/** Feeds a text in pieces, through memory that is used again, and then ends the connection. */
async function parse(text: string, pieceBytes = text.length) {
  const connection: Partial<Connection> = {
    send: (_, onSent) => onSent?.(),
    pause() {},
    resume() {},
    end() {},
    destroy() {},
  }
  const stream = new HttpClientStream(connection as Connection)
  let isFree = false
  stream.on('free', () => (isFree = true))
  const request = { method: 'GET', url: new URL('http://a/'), headers: [], body: Buffer.alloc(0) }
  const outcome = httpRoundTrip(stream, request, 10).then(
    ({ status, body }) => [status, String(body), isFree && stream.readable],
    ({ code }) => code,
  )
  await setImmediate()
  for (let position = 0; position < text.length; position += pieceBytes) {
    const bytes = Buffer.from(text.slice(position, position + pieceBytes), 'latin1')
    stream.events.data(bytes)
    bytes.fill(0)
    await setImmediate()
  }
  stream.events.close()
  return outcome
}

test.each([
  ['a length', `${OK}Content-Length: 5\r\n\r\nhello`, [200, 'hello', true]],
  ['an empty body', `${OK}content-length:0\r\n\r\n`, [200, '', true]],
  ['no body by its status', 'HTTP/1.1 204\r\ncontent-length: 5\r\n\r\n', [204, '', true]],
  ['chunks and a trailer', `${CHUNKED}2;a=b\r\nhe\r\n3\r\nllo\r\n0\r\nx: y\r\n\r\n`, [200, 'hello', true]],
  ['interim responses', `HTTP/1.1 103 X\r\ncontent-length: 1\r\n\r\n${CHUNKED}0\r\n\r\n`, [200, '', true]],
  ['a body up to the end of the connection', `${OK}\r\nhello`, [200, 'hello', false]],
  ['connection: close', `${OK}Connection: Close\r\ncontent-length: 0\r\n\r\n`, [200, '', false]],
  ['HTTP/1.0', 'HTTP/1.0 503 No\r\ncontent-length: 2\r\n\r\nno', [503, 'no', false]],
  ['a body of just the limit', `${OK}content-length: 10\r\n\r\n0123456789`, [200, '0123456789', true]],
  ['a longer body', `${OK}content-length: 11\r\n\r\n0123456789`, [200, '0123456789', false]],
  ['endless chunks', CHUNKED + '5\r\n01234\r\n'.repeat(3), [200, '0123401234', false]],
  ['too short a body', `${OK}content-length: 5\r\n\r\nhell`, 'ECONNRESET'],
  ['no last chunk', `${CHUNKED}2\r\nhe\r\n`, 'ECONNRESET'],
  ['a change of protocol', 'HTTP/1.1 101 X\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n', 'ECONNRESET'],
])('reads a response with %s, however it is cut into pieces', async (_, text, expected) => {
  for (const pieceBytes of [1, 2, 7, text.length]) expect(await parse(text, pieceBytes)).toEqual(expected)
})

test.each(['more', 'H', '\r\n', 'HTTP/1.1 2', OK, `${OK}content-length: 1\r\n\r\nb`])(
  'a connection with %j after the response is not used again',
  async rest => {
    expect(await parse(`${OK}content-length: 0\r\n\r\n${rest}`)).toEqual([200, '', false])
    expect(await parse(`${OK}content-length: 1\r\n\r\na${rest}`)).toEqual([200, 'a', false])
    expect(await parse(`${CHUNKED}1\r\na\r\n0\r\n\r\n${rest}`)).toEqual([200, 'a', false])
  },
)

test.each([
  'SSH-2.0-OpenSSH\r\n',
  `${OK}no colon\r\n`,
  `${OK}content-length: 1\r\ncontent-length: 2\r\n\r\n`,
  `${OK}content-length: 1\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n`,
  `${OK}a : b\r\n\r\n`,
  `${OK}a: b\0c\r\n\r\n`,
  `${OK}a: b\rc\r\n\r\n`,
  `${OK}content-length: 0\n\n`,
  `${CHUNKED}-1\r\n`,
  `${CHUNKED}1\r\nab\r\n`,
])('refuses %j', async text => {
  expect(await parse(text)).toBe('EPROTO')
})

test.each([
  ['header', OK, 'x'],
  ['list of headers', OK, 'x: y\r\n'],
  ['series of interim responses', '', 'HTTP/1.1 100 Continue\r\n\r\n'],
  ['series of empty lines', '', '\r\n'],
  ['chunk size', CHUNKED, '0'],
  ['trailer', `${CHUNKED}0\r\n`, 'x: y\r\n'],
])('an endless %s ends with an error', async (_, start, part) => {
  expect(await parse(start.padEnd(70_000, part), 10_000)).toBe('EPROTO')
})
