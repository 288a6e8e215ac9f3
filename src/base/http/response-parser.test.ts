import { expect, test } from 'vitest'
import { ResponseParser } from './response-parser.ts'

const OK = 'HTTP/1.1 200 OK\r\n'
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`

/** Feeds a text in pieces, through memory that is used again, and then ends the connection. */
function parse(text: string, pieceBytes = text.length) {
  const parser = new ResponseParser(10)
  let response: ReturnType<ResponseParser['push']>
  for (let position = 0; position < text.length && !response; position += pieceBytes) {
    const bytes = Buffer.from(text.slice(position, position + pieceBytes), 'latin1')
    response = parser.push(bytes)
    bytes.fill(0)
  }
  response ??= parser.end()
  return response && [response.status, String(response.body), parser.isReusable]
}

test.each([
  ['a length', `${OK}Content-Length: 5\r\n\r\nhello`, [200, 'hello', true]],
  ['an empty body', `${OK}content-length:0\r\n\r\n`, [200, '', true]],
  ['no body by its status', 'HTTP/1.1 204\r\ncontent-length: 5\r\n\r\n', [204, '', true]],
  ['chunks and a trailer', `${CHUNKED}2;a=b\r\nhe\r\n3\r\nllo\r\n0\r\nx: y\r\n\r\n`, [200, 'hello', true]],
  ['interim responses', `HTTP/1.1 103 X\r\ncontent-length: 1\r\n\r\n${CHUNKED}0\r\n\r\n`, [200, '', true]],
  ['a body up to the end of the connection', `${OK}\r\nhello`, [200, 'hello', false]],
  ['connection: close', `${OK}Connection: Close\r\ncontent-length: 0\r\n\r\n`, [200, '', false]],
  ['HTTP/1.0 and bare line feeds', 'HTTP/1.0 503 No\ncontent-length: 2\n\nno', [503, 'no', false]],
  ['a body of just the limit', `${OK}content-length: 10\r\n\r\n0123456789`, [200, '0123456789', true]],
  ['a longer body', `${OK}content-length: 11\r\n\r\n0123456789`, [200, '0123456789', false]],
  ['endless chunks', CHUNKED + '5\r\n01234\r\n'.repeat(3), [200, '0123401234', false]],
  ['too short a body', `${OK}content-length: 5\r\n\r\nhell`, undefined],
  ['no last chunk', `${CHUNKED}2\r\nhe\r\n`, undefined],
])('reads a response with %s, however it is cut into pieces', (_, text, expected) => {
  for (const pieceBytes of [1, 2, 7, text.length]) expect(parse(text, pieceBytes)).toEqual(expected)
})

test('a connection with bytes after the response is not used again', () => {
  expect(parse(`${OK}content-length: 0\r\n\r\n${OK}`)).toEqual([200, '', false])
})

test.each([
  ['SSH-2.0-OpenSSH\r\n', 'no status line'],
  [`${OK}no colon\r\n`, 'a header has no name'],
  [`${OK}content-length: 1\r\ncontent-length: 2\r\n\r\n`, 'content-length is no number'],
  [`${CHUNKED}-1\r\n`, 'a chunk has no size'],
  [`${CHUNKED}1\r\nab\r\n`, 'longer than it says'],
])('refuses %j', (text, reason) => {
  expect(() => parse(text)).toThrow(reason)
})

test('an endless line, and endless headers, interim responses or trailers end with an error', () => {
  for (const [start, part] of [
    [OK, 'x'],
    [OK, 'x: y\r\n'],
    ['', 'HTTP/1.1 100 Continue\r\n\r\n'],
    [`${CHUNKED}0\r\n`, 'x: y\r\n'],
  ] as const)
    expect(() => parse(start.padEnd(70_000, part))).toThrow('more than 65536 bytes')
})
