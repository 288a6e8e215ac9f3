import { expect, test } from 'vitest'
import { CONSOLE_PORT, ConsoleFixture } from '../../../test/support/fixtures/console-fixture.ts'
import { serveAsset } from './assets.ts'

test('every response has the policy, and none has a cookie or opens itself to other sites', () =>
  ConsoleFixture.play(async ({ cluster }) => {
    for (const line of ['GET /', 'GET /assets/none.js', 'GET /api/v1/session', 'OPTIONS /api/v1/session']) {
      const { headers } = await cluster.portOf(1, CONSOLE_PORT).fetch(line)
      expect(headers['content-security-policy']?.split('; ')).toEqual(
        expect.arrayContaining([
          "script-src 'self'",
          "frame-ancestors 'none'",
          "require-trusted-types-for 'script'",
        ]),
      )
      expect(headers['referrer-policy']).toBe('no-referrer')
      expect(Object.keys(headers).filter(name => /cookie|access-control/.test(name))).toEqual([])
    }
  }))

test.each(['/assets/../../package.js', '/assets/%2e%2e/a.js', '/assets/a/b.js', '/assets/a.js.gz'])(
  '%s reads no file',
  async url => {
    const request = { method: 'GET', url, header: () => undefined } as never
    await expect(serveAsset(request, { readAsset: async () => Buffer.from('secret') })).rejects.toMatchObject(
      {
        response: { status: 404 },
      },
    )
  },
)

test('with the mode off, the port has only health and metrics', () =>
  ConsoleFixture.play(
    async ({ cluster }) => {
      const statuses = []
      for (const line of ['GET /', 'GET /api/v1/session', 'GET /api/v1/openapi.json', 'GET /health/live'])
        statuses.push((await cluster.portOf(1, CONSOLE_PORT).fetch(line)).status)
      expect(statuses).toEqual([404, 404, 404, 200])
    },
    { settings: { 'loggerhead.console.enable': 'false' } },
  ))

test('a broker that starts without a majority says what it waits for', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      await Promise.all([...cluster.brokers.values()].map(broker => broker.close()))
      const started = cluster.start(1)
      await cluster.pause(3_000)
      const message = 'there is no controller: this node can reach 1 of 3 voters, but a majority is required'
      await expect(fixture.call('GET /session', {})).rejects.toMatchObject({
        status: 503,
        error: 'BROKER_STARTING',
        message,
      })
      const ready = await cluster.portOf(1, CONSOLE_PORT).fetch('GET /health/ready')
      expect(JSON.parse(String(ready.body)).checks).toEqual([{ name: 'cluster', ok: false, reason: message }])
      await Promise.all([started, cluster.start(2)])
      expect(await fixture.call('GET /session', {})).toMatchObject({ nodeId: 1 })
    },
    { brokers: 3 },
  ))
