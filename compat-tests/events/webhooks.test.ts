/**
 * Lets a broker send webhooks to a server of Node with TLS, and checks their signatures with the libraries of
 * Standard Webhooks for JavaScript, Python and Go. The broker has the rules of production for its sinks.
 */
import { once } from 'node:events'
import { createServer, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { fileURLToPath } from 'node:url'
import { Webhook } from 'standardwebhooks'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { certificatePath, certificateText } from '../../test/support/fixtures/certificates.ts'
import { type BrokerProcess, startBroker } from '../../test/support/harness/broker.ts'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { freePort, runOrThrow, until } from '../../test/support/harness/process.ts'
import { pythonMissing } from '../support/python.ts'
import { pythonWith } from '../support/python-packages.ts'

const FOLDER = fileURLToPath(new URL('verifiers', import.meta.url))
const FORMATS = ['structured', 'binary', 'raw']
const DATA = '{"total":9223372036854775807,"note":"für 🐢"}'

interface Received {
  readonly path: string
  readonly headers: Record<string, string>
  /** In base64. */
  readonly body: string
}
type Signed = Received & { readonly secret: string }

const received: Received[] = []
const servers: Server[] = []
/** The webhooks that a verifier must accept, and those that it must refuse. */
const genuine: Signed[] = []
const forged: Signed[] = []
let broker: BrokerProcess
let busUrl: string

/** Starts a sink with a certificate, and returns its port. */
async function listen(certificate: string, host = '127.0.0.1'): Promise<number> {
  const pem = certificateText(certificate)
  const server = createServer({ key: pem, cert: pem }, async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString('base64')
    received.push({ path: request.url!, headers: request.headers as Received['headers'], body })
    response.write('thank')
    response.end(' you')
  })
  servers.push(server)
  await once(server.listen(0, host), 'listening')
  return (server.address() as AddressInfo).port
}

async function call(method: string, path: string, body?: object | string) {
  const response = await fetch(`${busUrl}/events/v1/${path}`, {
    method,
    headers: { 'content-type': 'application/json' },
    body: typeof body === 'object' ? JSON.stringify(body) : body,
  })
  return { status: response.status, json: JSON.parse(await response.text()) }
}

const subscribe = (name: string, sink: string, more = {}) =>
  call('PUT', `subscriptions/${name}`, { topics: ['orders'], sink, ...more })

/** Publishes an event, and returns its webhook in each format. */
async function publish(): Promise<Received[]> {
  expect(await call('POST', 'topics/orders', DATA)).toMatchObject({ status: 200 })
  await until('the webhooks', () => received.length === FORMATS.length)
  return received
    .splice(0)
    .sort((a, b) => FORMATS.indexOf(a.path.slice(1)) - FORMATS.indexOf(b.path.slice(1)))
}

beforeAll(async () => {
  busUrl = `http://127.0.0.1:${await freePort()}`
  broker = await startBroker('loggerhead', {
    settings: {
      'loggerhead.events.listeners': busUrl,
      'loggerhead.events.push.allowed.networks': '127.0.0.0/24',
    },
    env: { NODE_EXTRA_CA_CERTS: certificatePath('authority.pem') },
  })
  await call('POST', 'topics/orders', '0')
  const port = await listen('server.pem')
  const secretsBy = async (ask: (format: string) => ReturnType<typeof call>): Promise<string[]> =>
    (await Promise.all(FORMATS.map(ask))).map(({ json }) => json.secret)
  const signedBy = (secrets: string[], all: Received[]) =>
    all.map((one, at) => ({ ...one, secret: secrets[at]! }))
  const old = await secretsBy(format => subscribe(format, `https://localhost:${port}/${format}`, { format }))
  const before = await publish()
  const rotated = await secretsBy(format => call('POST', `subscriptions/${format}/secret`))
  const after = await publish()
  genuine.push(...signedBy(old, before), ...signedBy(old, after), ...signedBy(rotated, after))
  forged.push(...signedBy(rotated, before), { ...genuine[0]!, body: btoa('{}') })
}, 60_000)

afterAll(async () => {
  await broker?.remove()
  for (const server of servers) server.close()
})

async function expectVerdicts(verify: (webhooks: Signed[]) => boolean[] | Promise<boolean[]>): Promise<void> {
  expect(await verify([...genuine, ...forged])).toEqual([
    ...genuine.map(() => true),
    ...forged.map(() => false),
  ])
}

const program =
  (command: string, args: string[] = []) =>
  async (webhooks: Signed[]) =>
    JSON.parse(await runOrThrow(command, args, { input: JSON.stringify(webhooks) }))

test('the data arrives as it was sent', () => {
  const [structured, binary, raw] = genuine.map(({ body }) => String(Buffer.from(body, 'base64')))
  expect([structured, binary, raw]).toEqual([expect.stringContaining(`"data":${DATA}`), DATA, DATA])
})

test('JavaScript accepts each format, and both secrets after a rotation, but no forgery', () =>
  expectVerdicts(webhooks =>
    webhooks.map(({ secret, headers, body }) => {
      try {
        return Boolean(new Webhook(secret).verify(Buffer.from(body, 'base64'), headers))
      } catch {
        return false
      }
    }),
  ))

test.skipIf(pythonMissing)('so does Python', { timeout: 600_000 }, async () => {
  const python = await pythonWith(`${FOLDER}/requirements.txt`)
  await expectVerdicts(program('env', [...python, `${FOLDER}/verify.py`]))
})

test.skipIf(goMissing)('so does Go', { timeout: 600_000 }, async () => {
  await expectVerdicts(program(await goProgram('verify', FOLDER)))
})

test('a sink with an unknown authority, or with the certificate of another host, gets nothing', async () => {
  const sinks = {
    'is not signed by a trusted CA': `https://localhost:${await listen('stranger.pem')}`,
    'its certificate is for localhost': `https://127.0.0.2:${await listen('server.pem', '127.0.0.2')}`,
  }
  for (const [reason, sink] of Object.entries(sinks)) {
    await subscribe('untrusted', sink)
    const { json } = await call('POST', 'subscriptions/untrusted/test')
    expect(json).toMatchObject({ status: 0, response: expect.stringContaining(reason) })
  }
  expect(received).toEqual([])
})

test('no spelling of an address leads into a closed range, or to a port of the broker', async () => {
  const refusals = {
    'http://0x7f.0.1.1':
      'loopback address: to allow it, add its range to loggerhead.events.push.allowed.networks',
    'http://2852039166': 'link-local',
    'http://[::ffff:127.0.0.1]': 'IPv4 address inside IPv6',
    [busUrl]: 'a broker of this cluster',
    [`http://localhost:${broker.port}`]: 'a broker of this cluster',
    [`http://127.0.0.9:${broker.port}`]: 'a broker of this cluster',
  }
  for (const [sink, reason] of Object.entries(refusals))
    expect(await subscribe('refused', sink)).toMatchObject({
      status: 400,
      json: { message: expect.stringContaining(reason) },
    })
})
