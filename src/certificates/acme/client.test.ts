import { expect, test } from 'vitest'
import { useInstantCrypto } from '../../../test/support/fakes/instant-crypto.ts'
import {
  ACME_HOST,
  DIRECTORY,
  MemoryAcmeServer,
  problemOf,
} from '../../../test/support/fakes/memory-acme-server.ts'
import type { SinkAction } from '../../../test/support/fakes/memory-sink.ts'
import { SimulatedHost, Simulation } from '../../../test/support/harness/simulation/simulation.ts'
import { newPrivateKey } from '../../base/certificates/certificate-authority.ts'
import { pause } from '../../base/clock.ts'
import { HttpClient } from '../../base/http/http-client.ts'
import { AcmeClient } from './client.ts'

async function setUp(simulation: Simulation) {
  const server = await MemoryAcmeServer.listen(new SimulatedHost(simulation, ACME_HOST).boot())
  const { network, clock, random } = new SimulatedHost(simulation, 'client').boot()
  const client = new AcmeClient(new HttpClient({ network, clock, bodyBytesMax: 10_000 }), clock, DIRECTORY)
  const key = newPrivateKey(random)
  const register = async () => ({ key, url: await client.register(key, null, null) })
  /** Replaces the answer to one step, and counts its requests. */
  const answer = (spoilt: string, action: SinkAction) => {
    const asked = { count: 0 }
    server.intercept = (step, serve) => (step === spoilt && ++asked.count ? action : serve())
    return asked
  }
  return { server, client, clock, register, answer }
}

function play(story: (fixture: Awaited<ReturnType<typeof setUp>>) => Promise<void>): Promise<void> {
  useInstantCrypto()
  const simulation = new Simulation(1)
  return simulation.schedule.finish(setUp(simulation).then(story), 600_000)
}

test.each<[string, SinkAction, string]>([
  ['directory', { status: 200, body: '<html>' }, 'response is not JSON: "<html>"'],
  ['directory', { status: 200, body: 'null' }, 'is not an ACME directory URL'],
  ['directory', { status: 200, body: `{"a":"${'a'.repeat(100_000)}"}` }, 'response is not JSON'],
  ['directory', { status: 302, headers: { location: 'https://elsewhere' } }, '302: no ACME response'],
  ['directory', { status: 404 }, 'check loggerhead.acme.directory.url'],
  ['directory', 'trickle', `cannot reach https://${ACME_HOST}: no complete response within 30000 ms`],
  ['new-account', { status: 201, body: '{}' }, 'has no Location header'],
  ['new-account', problemOf(403, 'unauthorized', {}, { detail: 'x'.repeat(9_000) }), 'x (unauthorized)'],
])('an odd answer at the step %s ends in a short error (%#)', (step, action, message) =>
  play(async ({ answer, register }) => {
    answer(step, action)
    const error = await register().catch(String)
    expect(error).toContain(message)
    expect(String(error).length).toBeLessThan(600)
  }),
)

test('a relative Location leads to the account and the order', () =>
  play(async ({ client, server, register }) => {
    server.intercept = (_, serve) => {
      const { headers, ...answer } = serve()
      const location = headers?.location?.replace(`https://${ACME_HOST}`, '')
      return { ...answer, headers: { ...headers, ...(location && { location }) } }
    }
    const account = await register()
    const url = await client.order(account, ['a.example'], {})
    expect(await client.read(account, url)).toMatchObject({ status: 'pending' })
  }))

test('an authority that never sends a nonce is not asked forever', () =>
  play(async ({ server, register }) => {
    server.intercept = (_, serve) => ({ ...serve(), headers: { 'content-type': 'application/json' } })
    await expect(register()).rejects.toThrow('badNonce')
  }))

test('a refused nonce is replaced at once, but not forever', () =>
  play(async ({ server, answer, register }) => {
    let refusals = 3
    server.intercept = (step, serve) =>
      step === 'new-account' && refusals-- > 0 ? problemOf(400, 'badNonce') : serve()
    await register()
    const asked = answer('new-account', problemOf(400, 'badNonce'))
    await expect(register()).rejects.toMatchObject({ kind: 'badNonce', isFinal: false })
    expect([asked.count, server.offences]).toEqual([20, []])
  }))

test.each([
  [429, '120', 120_000, false],
  [503, 'Tue, 01 Jan 2030 01:00:00 GMT', expect.closeTo(3_600_000, -3), false],
  [503, 'Mon, 01 Jan 2001 00:00:00 GMT', undefined, false],
  [403, 'soon', undefined, true],
])(
  'the status %i with Retry-After: %s says whether and when to try again',
  (status, text, retryAfterMs, isFinal) =>
    play(async ({ answer, register }) => {
      answer('new-account', problemOf(status, 'some', { 'retry-after': text }))
      await expect(register()).rejects.toMatchObject({ retryAfterMs, isFinal })
    }),
)

test.each([
  ['100', 4],
  ['0', 36],
  ['99999', 2],
])('an order that stays busy with Retry-After: %s is read %i times in five minutes', (text, count) =>
  play(async ({ client, answer, register }) => {
    const account = await register()
    const url = await client.order(account, ['a.example'], {})
    const asked = answer('order', {
      status: 200,
      headers: { 'retry-after': text },
      body: '{"status":"busy"}',
    })
    await expect(client.read(account, url, 'busy')).rejects.toThrow(`${url} is still busy`)
    expect(asked.count).toBe(count)
  }),
)

test('closing ends the wait for an order, and leaves no timer', () =>
  play(async ({ client, clock, register }) => {
    const account = await register()
    const reading = client.read(account, await client.order(account, ['a.example'], {}), 'pending')
    await pause(clock, 1_000)
    client.close()
    await expect(reading).rejects.toThrow('the client is closed')
    expect(clock.timers).toBe(0)
  }))

test('an authority without ARI is neither asked when to renew, nor told what an order replaces', () =>
  play(async ({ client, server, register }) => {
    await client.order(await register(), ['a.example'], { replaces: 'id' })
    expect([await client.renewalInfo('id'), server.offences]).toEqual([undefined, []])
  }))

test.each([
  '{}',
  '{"suggestedWindow":{"start":"now","end":"later"}}',
  '{"suggestedWindow":{"start":"2031-01-01T00:00:00Z","end":"2030-01-01T00:00:00Z"}}',
])('the window %s is refused', body =>
  play(async ({ client, server, answer }) => {
    server.windowOf = () => ({ start: 0, end: 1 })
    answer('renewal-info', { status: 200, body })
    await expect(client.renewalInfo('id')).rejects.toThrow('is not valid')
  }),
)
