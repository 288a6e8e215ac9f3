/**
 * Tests `loggerhead certificate` and the metrics of certificates against a real broker.
 *
 * @module-tag system
 */
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type CommandOptions, runCommand } from '../../../test/support/clients/command-line.ts'
import { certificateText } from '../../../test/support/fixtures/certificates.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { brokerConfigOf } from '../../embedded/broker-options.ts'
import { startServedBroker } from '../../server/served-broker.ts'

const PASSPHRASE = { 'loggerhead.certificates.passphrase': 'a long and random passphrase' }

/**
 * Starts a broker with a listener SSL. Unlike `createBroker`, this does not wait for a certificate. `text`
 * must succeed, and returns its output with single spaces.
 */
async function open(settings: object) {
  const config = brokerConfigOf({ httpPort: 0, config: { listeners: 'SSL://localhost:0', ...settings } })
  const world = { ...nodeWorld(), disk: new MemoryDisk(), logger: silentLogger }
  const { broker, http, close } = await startServedBroker({ ...world, config })
  onTestFinished(close)
  const env = { LOGGERHEAD_HTTP_URL: `http://localhost:${http[0]!.port}` }
  const cli = (line: string, more: CommandOptions = {}) =>
    runCommand(`certificate ${line}`.split(' '), { ...more, env })
  const text = async (line: string) => {
    const { code, notes, bytes } = await cli(line)
    expect(code, `${line}: ${notes}`).toBe(0)
    return String(bytes).replace(/ +/g, ' ')
  }
  const metrics = async () => (await fetch(`${env.LOGGERHEAD_HTTP_URL}/metrics`)).text()
  return { broker, cli, text, metrics }
}

test('other commands trust the printed authorities, before and after a rotation', async () => {
  const { broker, cli, text, metrics } = await open({
    ...PASSPHRASE,
    'loggerhead.certificates.source': 'cluster',
  })
  expect(await text('list')).toMatch(/\ncluster SSL \S+Z \S+Z .*Loggerhead cluster.* localhost/)
  const file = join(await temporaryFolder(), 'ca.pem')
  const address = `localhost:${broker.listeners.at(-1)!.port}`
  const connectWith = async (authorities: string) => {
    await writeFile(file, authorities)
    return (await runCommand(['topic', 'list', '-b', address, '--tls-ca', file])).notes.join()
  }
  const first = await text('authority')
  expect(first).toMatch(/^-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n$/)
  expect(await text('rotate')).toContain('2. loggerhead certificate rotate --switch')
  const both = await text('authority')
  expect(await cli('rotate --switch', { isTyped: true, input: 'n\n' })).toMatchObject({ code: 1, lines: [] })
  expect(await cli('rotate --switch')).toMatchObject({ code: 1, lines: [] })
  expect(await connectWith(first)).toBe('')
  expect(await text('rotate --switch --yes')).toContain('After 25 hours, configure all clients to trust only')
  expect([await connectWith(first), await connectWith(both)]).toEqual([
    expect.stringContaining('--tls-ca'),
    '',
  ])

  const [[before], [after]] = [JSON.parse(await text('list --json')), JSON.parse(await text('renew --json'))]
  expect(after.serialNumber).not.toBe(before.serialNumber)
  expect((await metrics()).split('\n')).toEqual(
    expect.arrayContaining([
      `loggerhead_tls_certificate_end_seconds{listener="SSL",source="cluster"} ${after.endsAt / 1_000}`,
      `loggerhead_tls_certificate_renewal_timestamp_seconds{source="cluster"} ${after.renewAt / 1_000}`,
    ]),
  )
  expect(await metrics()).not.toMatch(/^loggerhead_tls_certificate_problem.* 1$/m)
})

test('renew tells a failed order from one that takes long, and list says why none is there', async () => {
  const sockets: Socket[] = []
  const silent = createServer(socket => sockets.push(socket)).listen(0, '127.0.0.1')
  onTestFinished(() => void silent.close())
  await once(silent, 'listening')
  const { cli, text, metrics } = await open({
    ...PASSPHRASE,
    'loggerhead.certificates.source': 'acme',
    'loggerhead.acme.names': 'kafka.example.test',
    'loggerhead.acme.terms.accepted': true,
    'loggerhead.acme.http.port': 0,
    'loggerhead.acme.directory.url': `https://127.0.0.1:${(silent.address() as AddressInfo).port}/directory`,
  })
  expect((await cli('renew --wait 0')).code).toBe(0)
  expect(await cli('renew --wait 1')).toMatchObject({
    code: 3,
    notes: [expect.stringContaining('is still in progress')],
  })
  silent.close()
  for (const socket of sockets) socket.destroy()
  expect(await cli('renew')).toMatchObject({ code: 1, notes: [expect.stringContaining('order failed')] })
  expect(await text('list')).toMatch(
    /\nacme SSL.* no certificate .*\n\nacme: .+\nacme: the next attempt is at/,
  )
  expect((await cli('authority')).notes[0]).toContain('no CA of its own')
  const scraped = await metrics()
  expect(scraped).toContain('loggerhead_tls_certificate_problem{source="acme",problem="missing"} 1')
  expect(scraped).toMatch(/^loggerhead_acme_failed_orders_total [1-9]/m)
  expect(scraped).not.toContain('_end_seconds{listener="SSL"')
})

test('a certificate from a file is listed once for its listener and its port, and not renewed', async () => {
  const { cli, text, metrics } = await open({
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': certificateText('server.pem'),
    'ssl.keystore.certificate.chain': certificateText('server.pem'),
    'loggerhead.schemas.listeners': 'https://localhost:0',
  })
  expect(JSON.parse(await text('list --json'))).toMatchObject([
    { source: 'file', listeners: ['SSL'], ports: ['schemas'], names: expect.arrayContaining(['localhost']) },
  ])
  expect(await metrics()).toContain('_end_seconds{listener="schemas",source="file"}')
  expect(await cli('renew')).toMatchObject({ code: 1, notes: [expect.stringContaining('replace the files')] })
})
