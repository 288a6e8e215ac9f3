import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import type { RequestListener } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { certificateText } from '../../../test/support/fixtures/certificates.ts'
import { readDocument } from './read-document.ts'

const limits = { timeoutMs: 10_000, bytesMax: 1_000 }
const authorities = certificateText('authority.pem')

/** Starts a server, and returns its address. */
async function serve(respond: RequestListener): Promise<string> {
  const pem = certificateText('server.pem')
  const server = createServer({ key: pem, cert: pem }, respond).listen(0, '127.0.0.1')
  onTestFinished(() => {
    server.closeAllConnections()
    server.close()
  })
  await once(server, 'listening')
  return `https://localhost:${(server.address() as AddressInfo).port}`
}

test('reads a document from a server', async () => {
  const url = await serve(({ url: path }, response) => void response.end(`{"path":"${path}","text":"ö"}`))
  expect(await readDocument(`${url}/keys?a=1`, limits, authorities)).toBe('{"path":"/keys?a=1","text":"ö"}')
})

test('logs in with the user and the password of the address', async () => {
  const url = await serve(({ headers }, response) => void response.end(headers.authorization))
  expect(await readDocument(url.replace('//', '//ann:a%40b@'), limits, authorities)).toBe(
    `Basic ${btoa('ann:a@b')}`,
  )
})

test('refuses a server with an unknown certificate', async () => {
  const url = await serve((_, response) => void response.end('{}'))
  await expect(readDocument(url, limits)).rejects.toThrow('certificate')
})

test('follows no redirect, and reports a failure of the server', async () => {
  const url = await serve((request, response) => {
    response.writeHead(request.url === '/old' ? 302 : 500, { location: '/new' }).end('{}')
  })
  await expect(readDocument(`${url}/old`, limits, authorities)).rejects.toThrow('status 302')
  await expect(readDocument(url, limits, authorities)).rejects.toThrow('status 500')
})

test('reads no more than the limit', async () => {
  const url = await serve((_, response) => {
    const more = () => {
      while (response.write(Buffer.alloc(10_000))) {}
    }
    response.on('drain', more)
    more()
  })
  await expect(readDocument(url, limits, authorities)).rejects.toThrow('larger than 1000 bytes')
})

test('gives up when a server does not finish its answer in time', async () => {
  const url = await serve((_, response) => void response.write('{'))
  await expect(readDocument(url, { ...limits, timeoutMs: 50 }, authorities)).rejects.toThrow()
})

test('reads a file', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'loggerhead-document-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'the keys.json')
  writeFileSync(path, '{"keys":[]}')
  expect(await readDocument(pathToFileURL(path).href, limits)).toBe('{"keys":[]}')
  writeFileSync(path, Buffer.alloc(1_001))
  await expect(readDocument(pathToFileURL(path).href, limits)).rejects.toThrow('larger than 1000 bytes')
  await expect(readDocument(pathToFileURL(`${path}.gone`).href, limits)).rejects.toThrow('ENOENT')
})

test('reads nothing without encryption', async () => {
  await expect(readDocument('http://127.0.0.1/keys', limits)).rejects.toThrow('https://')
})
