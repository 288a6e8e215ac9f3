import { beforeEach, describe, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { SaslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import { LoginThrottle } from '../../security/login-throttle.ts'
import type { Login } from '../../security/sasl/mechanism.ts'
import { SaslPlain } from '../../security/sasl/plain.ts'
import type { HeldMemory } from '../requests/request-context.ts'
import type { ClientSession } from '../requests/session.ts'
import { SaslGate } from './sasl-gate.ts'

const DELAY_MS = 100
const LOGIN_MS = 10_000
const SERVED = [Buffer.from('served')]
const REFUSED = [Buffer.from('refused')]

let clock: ManualClock
/** The calls to the connection, and the outcomes that were counted. */
let events: string[]
let sessionMs: number
let throttle: LoginThrottle
let deleted: Set<string>
let admitted: Login
beforeEach(() => {
  clock = new ManualClock()
  throttle = new LoginThrottle(() => clock.mono(), new SeededRandom(1))
  events = []
  sessionMs = 0
  deleted = new Set()
})

function open() {
  const note = (event: string) => () => void events.push(event)
  const check = async (user: string, password: string, signal: AbortSignal) => {
    signal.addEventListener('abort', note(`${user} has left`))
    return password === 'right' ? { user, isRevoked: () => deleted.has(user) } : undefined
  }
  const gate = new SaslGate({
    dispatcher: {
      handlerOf: () => undefined,
      record: () => {},
      dispatch: () => SERVED,
      refuse: () => REFUSED,
    },
    mechanisms: new Map([
      ['PLAIN', new SaslPlain(check)],
      ['OTHER', new SaslPlain(check)],
    ]),
    clock,
    throttle,
    loginMs: LOGIN_MS,
    sessionMs: () => sessionMs,
    outcomes: {
      begun: () => {},
      ended: note('ended'),
      succeeded: () => {},
      failed: () => DELAY_MS,
      expired: note('expired'),
    },
  })
  gate.guard({
    clientHost: '/10.0.0.1',
    admit(login) {
      admitted = login
      events.push(`admitted ${login.user}`)
    },
    end: note('end'),
    destroy: note('destroy'),
  })
  const ask = ({ key }: { key: number }, bytes = 10) => {
    const frame = Buffer.alloc(bytes)
    frame.writeUInt16BE(key)
    return gate.dispatch(frame, {} as ClientSession, null, {} as HeldMemory)
  }
  const logIn = async (user = 'alice', password = 'right', mechanism = 'PLAIN') => {
    const { errorCode } = await gate.handshake(mechanism, 1)
    return errorCode ? { errorCode } : gate.authenticate(Buffer.from(`\0${user}\0${password}`))
  }
  return { gate, ask, logIn }
}

describe('before the login', () => {
  test('only the requests of a login are served', () => {
    const { ask } = open()
    for (const api of [ApiVersions, SaslHandshake, SaslAuthenticate]) expect(ask(api)).toBe(SERVED)
    expect(() => ask(Metadata)).toThrow('before authentication')
  })

  test('a client that sends something else instead of its last message learns of it', async () => {
    const { gate, ask } = open()
    await gate.handshake('PLAIN', 1)
    const answer = ask(Metadata)
    await clock.advance(DELAY_MS)
    expect(await answer).toBe(REFUSED)
    expect(events).toEqual(['end'])
  })

  test('a large request gets no answer, because the answer could be large as well', async () => {
    const { gate, ask } = open()
    await gate.handshake('PLAIN', 1)
    expect(() => ask(Metadata, 20_000)).toThrow('before authentication')
  })

  test('the check of a password ends when the client has left', async () => {
    const { gate, logIn } = open()
    void logIn('alice', 'wrong')
    await clock.advance(0)
    gate.closed()
    expect(events).toEqual(['end', 'alice has left', 'ended'])
  })

  test('a client that does not log in is closed', async () => {
    open()
    await clock.advance(LOGIN_MS - 1)
    expect(events).toEqual([])
    await clock.advance(1)
    expect(events).toEqual(['expired', 'destroy'])
  })

  test('a mechanism must be known', async () => {
    const { logIn } = open()
    const answer = logIn('alice', 'right', 'GSSAPI')
    await clock.advance(DELAY_MS)
    expect(await answer).toEqual({ errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM })
  })
})

test('after the login everything is served, and the client has all the time', async () => {
  const { ask, logIn } = open()
  expect(await logIn()).toMatchObject({ errorCode: ErrorCode.NONE, sessionLifetimeMs: 0 })
  expect(ask(Metadata)).toBe(SERVED)
  await clock.advance(100 * LOGIN_MS)
  expect(ask(Metadata)).toBe(SERVED)
  expect(events).toEqual(['admitted alice', 'ended'])
  expect(clock.timers).toBe(0)
})

test('a client learns of a wrong password after a delay, and is closed even if it stays', async () => {
  const { logIn } = open()
  let errorCode: number | undefined
  void logIn('alice', 'wrong').then(answer => {
    errorCode = answer.errorCode
  })
  await clock.advance(DELAY_MS - 1)
  expect([errorCode, events]).toEqual([undefined, ['end']])
  await clock.advance(1)
  expect(errorCode).toBe(ErrorCode.SASL_AUTHENTICATION_FAILED)
  await clock.advance(1_000)
  expect(events).toEqual(['end', 'destroy'])
})

test('an old client sends the messages of the login without a header', async () => {
  const { gate, ask } = open()
  await gate.handshake('PLAIN', 0)
  const answer = await gate.dispatch(Buffer.from('\0a\0right'), {} as ClientSession, null, {} as HeldMemory)
  expect(Buffer.concat(answer!)).toEqual(Buffer.alloc(4))
  expect(ask(Metadata)).toBe(SERVED)
})

describe('a session that ends', () => {
  beforeEach(() => {
    sessionMs = 60_000
  })

  test('can be renewed by the same user, also after its end', async () => {
    const { ask, logIn } = open()
    expect(await logIn()).toMatchObject({ sessionLifetimeMs: 60_000 })
    await clock.advance(60_000)
    expect(() => ask(Metadata)).toThrow('the session has expired')
    expect(ask(SaslHandshake)).toBe(SERVED)
    expect(await logIn()).toMatchObject({ errorCode: ErrorCode.NONE })
    expect(ask(Metadata)).toBe(SERVED)
  })

  test('cannot be taken over by another user, nor with another mechanism', async () => {
    const { logIn } = open()
    await logIn()
    await expect(logIn('alice', 'right', 'OTHER')).rejects.toThrow('the mechanism has changed')
    const answer = logIn('bob')
    await clock.advance(DELAY_MS)
    expect(await answer).toMatchObject({ errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED })
  })
})

test('a session without an end cannot be renewed, as in Kafka', async () => {
  const { gate, ask, logIn } = open()
  await logIn()
  expect(await logIn()).toEqual({ errorCode: ErrorCode.ILLEGAL_SASL_STATE })
  expect(await gate.authenticate(Buffer.alloc(1))).toMatchObject({ errorCode: ErrorCode.ILLEGAL_SASL_STATE })
  expect(ask(Metadata)).toBe(SERVED)
})

test('a deleted user loses its connections', async () => {
  const { ask, logIn } = open()
  await logIn()
  deleted.add('alice')
  expect(() => ask(Metadata)).toThrow('the session has expired')
})

test('the connection can tell that its user was deleted while a request waited', async () => {
  await open().logIn()
  expect(admitted.isRevoked?.()).toBe(false)
  deleted.add('alice')
  expect(admitted.isRevoked?.()).toBe(true)
})

describe('while wrong passwords from its address are delayed', () => {
  async function attempt(user: string, password: string, { gate } = open()) {
    const state = { gate, errorCode: undefined as number | undefined }
    await gate.handshake('PLAIN', 1)
    gate.authenticate(Buffer.from(`\0${user}\0${password}`)).then(
      ({ errorCode }) => Object.assign(state, { errorCode }),
      () => {},
    )
    await clock.settle()
    return state
  }
  async function guessAndLeave() {
    for (let i = 0; i < 10; i++) (await attempt('alice', `wrong ${i}`)).gate.closed()
  }

  test('a client cannot tell a right password from a wrong one, though the guessers have left', async () => {
    await guessAndLeave()
    events = []
    const both = [await attempt('alice', 'wrong'), await attempt('alice', 'right')]
    await clock.advance(DELAY_MS - 1)
    expect([events, ...both.map(({ errorCode }) => errorCode)]).toEqual([[], undefined, undefined])
    await clock.advance(2)
    expect(both.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.SASL_AUTHENTICATION_FAILED, 0])
  })

  test('a connection renews its session at once, and other users log in', async () => {
    sessionMs = 60_000
    const connection = open()
    await attempt('alice', 'right', connection)
    await guessAndLeave()
    expect((await attempt('alice', 'right', connection)).errorCode).toBe(0)
    for (let i = 0; i < 10; i++) expect((await attempt('bob', 'right')).errorCode).toBe(0)
  })
})
