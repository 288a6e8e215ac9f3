/**
 * Tests the S3 client against scripted servers, for what a real store does not do on demand.
 * test/integration/seaweed.test.ts has the tests with a real store.
 *
 * @module-tag system
 */
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { certificatePath, certificateText } from '../../../../test/support/fixtures/certificates.ts'
import { temporaryFolder } from '../../../../test/support/fixtures/live-broker.ts'
import type { BucketOptions } from '../../objects/bucket.ts'
import { S3ObjectStore } from './s3-object-store.ts'

type Respond = (response: ServerResponse) => unknown

const TIMEOUT_MS = 30_000
const send =
  (status: number, body = '', headers = {}): Respond =>
  response =>
    response.writeHead(status, { 'content-length': body.length, ...headers }).end(body)
const fail = (status: number, code: string, headers = {}) =>
  send(status, `<Error><Code>${code}</Code><Message>no</Message></Error>`, headers)
const page = (keys: string[], token?: string) =>
  send(
    200,
    `<ListBucketResult><IsTruncated>${token !== undefined}</IsTruncated>
    ${token ? `<NextContinuationToken>${token}</NextContinuationToken>` : ''}
    ${keys.map(key => `<Contents><Key>p/${key}</Key><Size>1</Size></Contents>`).join('')}</ListBucketResult>`,
  )

/** Starts a server that sends these responses in turn, and repeats the last. Back-offs take no time. */
async function scripted(responses: Respond[], changes: Partial<BucketOptions> = {}, isTls = false) {
  const requests: (IncomingMessage & { body: Buffer })[] = []
  const pem = certificateText('server.pem')
  const server = (isTls ? createTlsServer({ key: pem, cert: pem }) : createServer()).listen(0, '127.0.0.1')
  server.keepAliveTimeout = 0
  server.on('request', async (request: IncomingMessage, response: ServerResponse) => {
    requests.push(Object.assign(request, { body: await buffer(request) }))
    responses[Math.min(requests.length, responses.length) - 1]!(response)
  })
  await once(server, 'listening')
  const clock = new ManualClock()
  const backOffs: number[] = []
  const after = clock.after.bind(clock)
  vi.spyOn(clock, 'after').mockImplementation((ms, run, tag?: string) => {
    if (tag !== 'store back-off') return after(ms, run)
    backOffs.push(ms)
    setImmediate(run)
    return { cancel() {} }
  })
  const options = {
    bucket: 'b',
    prefix: 'p',
    endpoint: `${isTls ? 'https' : 'http'}://localhost:${(server.address() as AddressInfo).port}`,
    region: 'us-east-1',
    isPathStyle: true,
    credentials: { accessKeyId: 'id', secretAccessKey: 'secret' },
    timeoutMs: TIMEOUT_MS,
    ...changes,
  }
  const store = new S3ObjectStore(options, clock)
  onTestFinished(() => {
    store.close()
    server.close().closeAllConnections()
  })
  return { store, requests, clock, backOffs, options }
}

test('sends the whole body again after a lost connection and after a request to slow down', async () => {
  const lost: Respond = response => response.destroy()
  const { store, requests, backOffs } = await scripted([
    lost,
    fail(503, 'SlowDown'),
    send(200, '', { etag: '"1"' }),
  ])
  const parts = [Buffer.alloc(300_000, 'a'), Buffer.from('b')]
  await store.put('x', parts)
  const md5Of = (bytes: Buffer) => createHash('md5').update(bytes).digest('base64')
  const seen = requests.map(({ url, headers, body }) => [
    url!.split('?')[0],
    headers['content-md5'],
    md5Of(body),
  ])
  const md5 = md5Of(Buffer.concat(parts))
  expect(seen).toEqual(Array(3).fill(['/b/p/x', md5, md5]))
  expect(Object.keys(requests[0]!.headers).join()).not.toMatch(/checksum|trailer|encoding/)
  expect(backOffs.map(ms => ms >= 1_000)).toEqual([false, true])
})

test('gives way to other work while it sends a large body', async () => {
  const lost: Respond = response => {
    // The checksum is computed only once, so the second attempt does nothing but send.
    vi.spyOn(clock.scheduler.background, 'hasTime').mockReturnValue(false)
    response.destroy()
  }
  const { store, requests, clock } = await scripted([lost, send(200, '', { etag: '"1"' })])
  const nextTurn = vi.spyOn(clock.scheduler.background, 'nextTurn').mockResolvedValue()
  const body = Buffer.alloc(3 << 20, 'abcde')
  await store.put('x', [body])
  expect(nextTurn).toHaveBeenCalledTimes(3)
  expect(requests[1]!.body.equals(body)).toBe(true)
})

test.each([
  { respond: fail(404, 'NoSuchKey'), kind: 'missing', text: 'does not exist', attempts: 1 },
  { respond: fail(404, 'NoSuchBucket'), kind: 'refused', text: 'create the bucket', attempts: 1 },
  { respond: send(404, '<html>no route</html>'), kind: 'refused', text: 'remote.endpoint', attempts: 1 },
  { respond: fail(403, 'AccessDenied'), kind: 'refused', text: 's3:ListBucket', attempts: 1 },
  { respond: fail(400, 'RequestTimeout'), kind: 'unavailable', text: 'RequestTimeout', attempts: 3 },
  { respond: send(502, 'Bad Gateway'), kind: 'unavailable', text: '502', attempts: 3 },
  {
    respond: send(206, 'a', { 'content-range': 'bytes 0-0/9' }),
    kind: 'unavailable',
    text: '1 of 4',
    attempts: 3,
  },
  {
    respond: send(206, 'bcde', { 'content-range': 'bytes 1-4/9' }),
    kind: 'unavailable',
    text: '1-4',
    attempts: 3,
  },
])('a GET is $kind with "$text"', async ({ respond, kind, text, attempts }) => {
  const { store, requests } = await scripted([respond])
  const message = expect.stringContaining(text)
  await expect(store.get('x', { position: 0, length: 4 })).rejects.toMatchObject({ kind, message })
  expect(requests).toHaveLength(attempts)
})

test('takes a web page neither for a stored object nor for an empty bucket', async () => {
  const { store } = await scripted([send(200, '<html><body>Welcome</body></html>')])
  await expect(store.put('x', [Buffer.of(1)])).rejects.toThrow('not from an S3 API')
  await expect(store.list('', 1)).rejects.toThrow('not from an S3 API')
})

test('cuts the range out of the whole object, with or without a Content-Length', async () => {
  const { store } = await scripted([send(200, '0123456789'), response => response.write('0123456789')])
  for (const _ of [1, 2]) expect(String(await store.get('x', { position: 2, length: 3 }))).toBe('234')
})

test('fills a listing from short and empty pages, and gives up if a page repeats', async () => {
  const { store, requests } = await scripted([
    page(['a', 'b/'], '1'),
    page([], '2'),
    page(['c'], '3'),
    page([], '4'),
  ])
  expect((await store.list('', 2)).map(({ name }) => name)).toEqual(['a', 'c'])
  expect(requests[2]!.url).toContain('continuation-token=2')
  await expect(store.list('', 2)).rejects.toThrow('not from an S3 API')
})

test("signs with the store's time and region after it has refused ours", async () => {
  const skewed = fail(403, 'RequestTimeTooSkewed', { date: 'Sat, 01 Jan 2000 12:00:00 GMT' })
  const moved = fail(301, 'PermanentRedirect', { 'x-amz-bucket-region': 'eu-north-1' })
  const { store, requests } = await scripted([moved, skewed, send(200, 'x')])
  expect(String(await store.get('x'))).toBe('x')
  expect(requests[2]!.headers.authorization).toContain('id/20000101/eu-north-1/s3')
})

test('waits for a slow body for as long as it grows, and sends the request again when it stalls', async () => {
  let open: ServerResponse | undefined
  const begin: Respond = response => {
    open = response.writeHead(200, { 'content-length': 9 })
  }
  const { store, requests, clock } = await scripted([begin, send(200, 'second')])
  const got = store.get('x')
  await expect.poll(() => open).toBeDefined()
  const readings = vi.spyOn(clock, 'mono')
  for (const byte of 'abc') {
    readings.mockClear()
    open!.write(byte)
    await expect.poll(() => readings.mock.calls.length, { interval: 5 }).toBeGreaterThan(0)
    await clock.advance(TIMEOUT_MS - 1)
  }
  expect([requests.length, open!.destroyed]).toEqual([1, false])
  await clock.advance(1)
  expect(String(await got)).toBe('second')
  await expect.poll(() => open!.destroyed).toBe(true)
})

test('close ends a request that hangs, and leaves no timer', async () => {
  const { store, requests, clock } = await scripted([() => {}])
  const deleted = store.delete('x')
  await expect.poll(() => requests).toHaveLength(1)
  store.close()
  await expect(deleted).rejects.toThrow('the object store is closed')
  expect(clock.timers).toBe(0)
})

test('trusts a private authority only if it is named', async () => {
  const { store } = await scripted([send(200, 'x')], {}, true)
  await expect(store.get('x')).rejects.toThrow('loggerhead.remote.ca.file')
  const trusting = await scripted([send(200, 'x')], { caFile: certificatePath('authority.pem') }, true)
  expect(String(await trusting.store.get('x'))).toBe('x')
})

test('reads a key from its file, as soon as that exists, and again when the key is old', async () => {
  const file = `${await temporaryFolder()}/id`
  const credentials = { accessKeyId: { file }, secretAccessKey: 'secret' }
  const { store, requests } = await scripted([send(200, 'x')], { credentials })
  await expect(store.get('x')).rejects.toMatchObject({
    kind: 'refused',
    message: expect.stringContaining(file),
  })
  writeFileSync(file, 'from-file\n')
  await store.get('x')
  expect(requests[0]!.headers.authorization).toContain('Credential=from-file/')
  writeFileSync(file, 'rotated') // the clock of the test is years ago, so the first key has expired
  await store.get('x')
  expect(requests[1]!.headers.authorization).toContain('Credential=rotated/')
})

test("takes the keys of AWS's variables, reuses its connection, and lets the process end", async () => {
  const { options, requests } = await scripted([send(200, 'x')], { credentials: undefined })
  const program = `
    const { openBucket } = await import(${JSON.stringify(new URL('open-bucket.ts', import.meta.url))})
    const store = openBucket(${JSON.stringify(options)})
    console.log(String(await store.get('x')), String(await store.get('x')))`
  const env = { AWS_ACCESS_KEY_ID: 'of-env', AWS_SECRET_ACCESS_KEY: 'secret' }
  const output = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { env })
  expect(output).toEqual({ stdout: 'x x\n', stderr: '' })
  expect(requests[0]!.headers.authorization).toContain('Credential=of-env/')
  expect(requests[1]!.socket).toBe(requests[0]!.socket)
})
