/**
 * Attacks by clients that do not log in, or cannot. During each of them, a client that has logged in before
 * is served, and others with the right password can log in.
 */
import { generateKeyPairSync } from 'node:crypto'
import { SignJWT, UnsecuredJWT } from 'jose'
import { forEachConcurrently } from '../../../src/base/semaphore.ts'
import type { ClientLogin } from '../../../src/client/login.ts'
import { encodeRequest } from '../../../src/protocol/header.ts'
import { ApiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import { SaslAuthenticate } from '../../../src/protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../../src/protocol/messages/sasl-handshake.ts'
import type { Api, Encodable, Fields } from '../../../src/protocol/schema.ts'
import { RawClient } from '../../support/clients/raw-client.ts'
import { PlausibleValues } from '../../support/fixtures/plausible-values.ts'
import { CLIENT_ID, formOf, framed, number } from '../../support/fixtures/wire-form.ts'
import { sleep } from '../../support/harness/process.ts'
import { Stopwatch } from '../../support/harness/stopwatch.ts'
import type { Attack } from '../attack.ts'
import { USER } from '../login-listeners.ts'
import { Probe, servedVersions, type Target } from '../target.ts'

const STEP_MS = 20
/** The number of requests of the polite client for each one of a client that has just logged in. */
const REQUESTS_PER_LOGIN = 5
const ANSWER_MS_MAX = 2_000
const FLOOD_MS = 1_000

/** Sends requests as a user who has logged in, until `isOver` returns true. Returns what was wrong. */
async function beServed({ listeners, pid }: Target, isOver: () => boolean): Promise<string[]> {
  const first = await listeners.logIn(0)
  try {
    const stopwatch = new Stopwatch(pid)
    for (let i = 1; !isOver(); i++) {
      const isNew = i % REQUESTS_PER_LOGIN === 0
      stopwatch.lap()
      const client = isNew ? await listeners.logIn(i / REQUESTS_PER_LOGIN) : first
      const { brokers } = await client.request(Metadata, 9, { topics: [] })
      const ms = stopwatch.lap()
      if (isNew) await client.close()
      if (brokers.length !== 1) return [`a client that has logged in learns of ${brokers.length} brokers`]
      if (ms > ANSWER_MS_MAX) return [`${isNew ? 'a login and a' : 'a'} request took ${ms} ms`]
      await sleep(STEP_MS)
    }
    return []
  } catch (error) {
    return [`a client with the right password was not served: ${error}`]
  } finally {
    await first.close()
  }
}

/** Returns an attack during which others log in and send requests. */
export function besideUsers(play: (target: Target) => Promise<string[]>) {
  return async (target: Target): Promise<string[]> => {
    let isOver = false
    const others = beServed(target, () => isOver)
    const problems = await play(target).finally(() => {
      isOver = true
    })
    return [...new Set(problems), ...(await others)].slice(0, 10)
  }
}

/** Repeats `play` for a second, several times at once. */
export async function flood(lanes: number, play: (nth: number) => Promise<void>): Promise<void> {
  const end = performance.now() + FLOOD_MS
  let next = 0
  const lane = async () => {
    while (performance.now() < end) await play(next++)
  }
  await Promise.all(Array.from({ length: lanes }, lane))
}

function requestOf<Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  body: Encodable<Request>,
): Buffer {
  const header = { correlationId: 1, clientId: CLIENT_ID }
  return Buffer.concat(encodeRequest(api, api.versions[1], header, body))
}

const choose = (mechanism: string) => requestOf(SaslHandshake, { mechanism })
const say = (text: string | Buffer) => requestOf(SaslAuthenticate, { authBytes: Buffer.from(text) })

/** Begins logins, and leaves some connections open and closes others. */
async function halfWay({ listeners: { port } }: Target): Promise<string[]> {
  const first = [choose('SCRAM-SHA-256'), say(`n,,n=${USER},r=nonce`)]
  const starts = [Buffer.alloc(0), first[0]!.subarray(0, 9), first[0]!, Buffer.concat(first)]
  const open = await Promise.all(Array.from({ length: 400 }, () => Probe.open(port)))
  for (const [nth, probe] of open.entries()) probe.send(starts[nth % starts.length]!)
  await flood(20, async nth => {
    const probe = await Probe.open(port)
    probe.send(starts[nth % starts.length]!)
    if (nth % 2 === 0) await sleep(1)
    probe.close()
  })
  const closed = open.filter(({ isClosed }) => isClosed).length
  for (const probe of open) probe.close()
  return closed > 0 ? [`${closed} clients had no time to log in`] : []
}

/** Guesses passwords. The answers must not tell which users exist. */
async function wrongPasswords({ listeners: { port } }: Target): Promise<string[]> {
  const answers = new Map<string, Set<string>>()
  await flood(30, async nth => {
    const mechanism = (['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const)[nth % 3]!
    const user = nth % 2 === 0 ? USER : `stranger-${nth}`
    const client = await RawClient.connect(port)
    const login = client.logIn({ mechanism, user, password: `hunter2-${nth}` })
    const answer = await login.then(
      () => 'the wrong password was accepted',
      (error: Error) => error.message.replace(user, 'NAME'),
    )
    answers.set(mechanism, (answers.get(mechanism) ?? new Set()).add(answer))
    await client.close()
  })
  return [...answers]
    .filter(([, all]) => all.size !== 1 || ![...all][0]!.includes('rejected NAME'))
    .map(([mechanism, all]) => `${mechanism}: ${[...all].join(' / ')}`)
}

/** Lets the broker check passwords for clients that have left. */
async function guessAndLeave({ listeners: { port } }: Target): Promise<string[]> {
  await flood(50, async nth => {
    const probe = await Probe.open(port)
    probe.send(Buffer.concat([choose('PLAIN'), say(`\0${USER}\0hunter2-${nth}`)]))
    await probe.answer()
    probe.close()
  })
  return []
}

const LARGEST = 500_000
const long = (text: string, length: number) => text.repeat(Math.ceil(length / text.length)).slice(0, length)

function malformedMessages({ random }: Target): [mechanism: string, messages: (string | Buffer)[]][] {
  const scram = (...messages: string[]): [string, string[]] => ['SCRAM-SHA-256', messages]
  const first = `n,,n=${USER},r=nonce`
  return [
    ...[0, 1, 16_000, LARGEST].flatMap(length =>
      ['PLAIN', 'SCRAM-SHA-512', 'OAUTHBEARER'].map((name): [string, Buffer[]] => [
        name,
        [random.bytes(length)],
      ]),
    ),
    ['PLAIN', [long('\0', LARGEST)]],
    ['PLAIN', [`\0${long('u', 8_000)}\0${long('p', 8_000)}`]],
    ['PLAIN', [`admin\0${USER}\0x`]],
    scram(`n,,n=${long('=2C', 16_000)},r=x`),
    scram(long(',', 16_000)),
    scram(`n,,n=${USER},r=${long('x', 16_000)}`, long('x', 16_000)),
    scram(first, 'c=biws,r=nonce,p='),
    scram(first, `c=biws,r=nonce,p=${long('A', 16_000)}`),
    scram(first, `c=${long('A', LARGEST)}`),
    scram(first, first),
    ['OAUTHBEARER', [long('\x01', 65_000)]],
    ['OAUTHBEARER', [`n,,\x01auth=Bearer${long(' ', 65_000)}!\x01\x01`, '\x01']],
    ['OAUTHBEARER', [`n,a=${long('=2C', 60_000)}`]],
    ['OAUTHBEARER', [`n,,\x01${long('a=b\x01', 60_000)}\x01`]],
  ]
}

/** Sends messages that belong to no login. The broker must not serve the client then. */
async function malformed(target: Target): Promise<string[]> {
  const problems: string[] = []
  await forEachConcurrently(8, malformedMessages(target), async ([mechanism, messages]) => {
    const what = `${mechanism}: ${JSON.stringify(messages.map(each => each.toString('latin1').slice(0, 30)))}`
    const client = await RawClient.connect(target.listeners.port)
    try {
      await client.request(SaslHandshake, 1, { mechanism })
      for (const message of messages)
        await client.request(SaslAuthenticate, 2, { authBytes: Buffer.from(message) })
      const { brokers } = await client.request(Metadata, 9, { topics: [] })
      if (brokers.length > 0) problems.push(`${what} is a login`)
    } catch (error) {
      if (!/closed the connection/.test(String(error))) problems.push(`${what}: ${error}`)
    }
    await client.close()
  })
  return problems
}

const OPEN_TO_ALL = [ApiVersions.key, SaslHandshake.key, SaslAuthenticate.key]

/** Sends requests of every API before and during a login. The broker must not serve them. */
async function everyApi(target: Target): Promise<string[]> {
  const { port } = target.listeners
  const problems: string[] = []
  await forEachConcurrently(16, [...servedVersions()], async ({ api, version }) => {
    if (OPEN_TO_ALL.includes(api.key)) return
    const what = `${api.name} ${version}`
    const request = framed(formOf(api, version, new PlausibleValues(target.random)).bytes)
    if ((await target.answerTo(request, port)) !== 'closed')
      problems.push(`${what} is answered before a login`)
    if (version !== api.versions[1]) return
    const probe = await Probe.open(port)
    probe.send(choose('SCRAM-SHA-256'))
    await probe.answer()
    probe.send(request)
    while ((await probe.answer()) !== 'closed');
  })
  return problems
}

/** Sends the largest requests that are possible before a login. */
async function largeRequests({ listeners: { port } }: Target): Promise<string[]> {
  const topics = Array.from({ length: 29_000 }, (_, nth) => ({ name: `topic-${nth}` }))
  const body = { topics, allowAutoTopicCreation: true }
  const largest = Buffer.concat(encodeRequest(Metadata, 9, { correlationId: 1, clientId: null }, body))
  const announced = Buffer.concat([number(4, LARGEST), Buffer.alloc(LARGEST - 1)])
  await flood(20, async nth => {
    const probe = await Probe.open(port)
    probe.send(nth % 2 === 0 ? Buffer.concat([choose('PLAIN'), largest]) : announced)
    await probe.change(100)
    if (nth % 4 === 0) await probe.answer()
    probe.close()
  })
  return []
}

/** Logs in with tokens that the identity provider has not signed. */
async function forgedTokens({ listeners: { port } }: Target): Promise<string[]> {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const jwk = publicKey.export({ format: 'jwk' })
  const sign = (claims: object, header: object = {}) =>
    new SignJWT({ sub: USER, ...claims })
      .setProtectedHeader({ alg: 'ES256', ...header })
      .setIssuedAt()
      .setExpirationTime('1h')
      .sign(privateKey)
  let nested: unknown = 1
  for (let depth = 0; depth < 2_000; depth++) nested = [nested]
  const tokens = [
    new UnsecuredJWT({ sub: USER }).setIssuedAt().setExpirationTime('1h').encode(),
    await sign({ scope: long('x', 40_000) }),
    await sign({ nested }),
    await sign({}, { jwk, jku: 'https://127.0.0.1/keys', x5u: 'https://127.0.0.1/keys' }),
    await sign(Object.fromEntries(Array.from({ length: 3_000 }, (_, nth) => [`claim${nth}`, nth]))),
  ]
  const problems: string[] = []
  await flood(20, async nth => {
    const token = async () => tokens[nth] ?? (await sign({}, { kid: `key-${nth}` }))
    const client = await RawClient.connect(port)
    const login: ClientLogin = { mechanism: 'OAUTHBEARER', token }
    await client.logIn(login).then(
      () => problems.push('a forged token was accepted'),
      (error: Error) => /invalid_token/.test(error.message) || problems.push(error.message),
    )
    await client.close()
  })
  return problems
}

const attacks: readonly Attack[] = [
  { name: 'logins that stop half way', play: halfWay },
  { name: 'logins with wrong passwords', play: wrongPasswords },
  { name: 'logins with wrong passwords of clients that leave at once', play: guessAndLeave },
  { name: 'logins with malformed messages', play: malformed },
  { name: 'logins with forged tokens', play: forgedTokens },
  { name: 'every API before a login', play: everyApi },
  { name: 'large requests before a login', play: largeRequests },
]

export const logins: readonly Attack[] = attacks.map(({ name, play }) => ({ name, play: besideUsers(play) }))

/**
 * Opens 200 connections, and sends one byte of a login per second on each. The returned function waits until
 * the broker has closed all of them, and returns the problems.
 */
export async function dripLogins({ listeners: { port } }: Target): Promise<() => Promise<string[]>> {
  const bytes = choose('PLAIN')
  const probes = await Promise.all(Array.from({ length: 200 }, () => Probe.open(port)))
  let sent = 0
  const timer = setInterval(() => {
    sent = Math.min(sent + 1, bytes.length - 1)
    for (const probe of probes) if (!probe.isClosed) probe.send(bytes.subarray(sent - 1, sent))
  }, 1_000)
  const began = performance.now()
  return async () => {
    const open = () => probes.filter(({ isClosed }) => !isClosed).length
    while (open() > 0 && performance.now() - began < 30_000) await sleep(100)
    clearInterval(timer)
    const left = open()
    for (const probe of probes) probe.close()
    return left > 0 ? [`${left} of ${probes.length} are still open after half a minute`] : []
  }
}
