/** Lets Pebble validate three brokers with each challenge, and on each kind of port. */
import { Resolver } from 'node:dns/promises'
import { describe, expect, test } from 'vitest'
import { goMissing } from '../../test/support/harness/go.ts'
import { sleep } from '../../test/support/harness/process.ts'
import { AcmeCluster, type AcmeClusterOptions, FIXED_NAMES, NAMES, nameOf, namesIn } from './acme-cluster.ts'

const ONE_OF_EACH = { accounts: 1, orders: 1, certificates: 1 }
/** A second order would begin in this time. */
const QUIET_MS = 3_000

const ALPN = { ...FIXED_NAMES, 'loggerhead.acme.challenge': 'tls-alpn-01' }
const WAYS: Record<string, AcmeClusterOptions> = {
  'HTTP-01': { settings: FIXED_NAMES },
  'TLS-ALPN-01 on its own port': { settings: ALPN },
  'TLS-ALPN-01 on a listener for Kafka': { settings: ALPN, validatedPort: 'kafka' },
  'TLS-ALPN-01 on the port of the schema registry': {
    settings: ({ service }) => ({ ...ALPN, 'loggerhead.schemas.listeners': `https://127.0.0.1:${service}` }),
    validatedPort: 'service',
  },
  'TLS-ALPN-01 on the port for health': {
    settings: ({ service }) => ({
      ...ALPN,
      'loggerhead.http.port': `${service}`,
      'loggerhead.http.tls.enable': 'true',
    }),
    validatedPort: 'service',
  },
}

describe.skipIf(goMissing)('three brokers get exactly one certificate', { timeout: 300_000 }, () => {
  describe.each(Object.entries(WAYS))('by %s', (_, options) => {
    test.each([
      ['each name leads to its broker', 3],
      ['no name leads to the controller', 1],
    ])('if %s', async (_, validated) => {
      const cluster = await AcmeCluster.forTest(options)
      if (validated === 1) cluster.avoidController()
      await cluster.start()
      const certificate = await cluster.whenServed(NAMES)
      await sleep(QUIET_MS)
      expect(namesIn(certificate)).toEqual(NAMES)
      expect(cluster.pebble.counts).toEqual(ONE_OF_EACH)
      expect(cluster.validated.size).toBe(validated)
      if (options.validatedPort !== 'service') return
      const shown = await cluster.handshake(1, nameOf(1), cluster.portsOf(1).service)
      expect(shown.serialNumber).toBe(certificate.serialNumber)
    })
  })

  test('by TLS-ALPN-01 on a listener that demands a certificate of its clients', async () => {
    const cluster = await AcmeCluster.forTest({ settings: ALPN, validatedPort: 'kafka' })
    for (const nodeId of cluster.nodeIds)
      await cluster.configure(nodeId, {
        'listener.name.ssl.ssl.client.auth': 'required',
        'listener.name.ssl.ssl.truststore.type': 'PEM',
        'listener.name.ssl.ssl.truststore.location': cluster.pebble.path('authority.pem'),
      })
    await cluster.start()
    await cluster.whenLogged(/certificate-issued/)
    expect(cluster.pebble.counts).toEqual(ONE_OF_EACH)
  })

  test('by DNS-01, for a domain and its wildcard, and leave no record in the zone', async () => {
    const names = ['*.example.test', 'example.test']
    const settings = { 'loggerhead.acme.challenge': 'dns-01', 'loggerhead.acme.names': names.join(',') }
    const cluster = await AcmeCluster.forTest({ settings })
    const { pebble } = cluster
    const resolver = new Resolver()
    resolver.setServers([pebble.settings['loggerhead.acme.dns.servers']!])
    const records = () => resolver.resolveTxt('_acme-challenge.example.test').catch(({ code }) => code)
    let present: unknown
    pebble.onExchange = async ({ step }) => {
      if (step === 'challenge') present = await records()
    }
    await cluster.start()
    expect(namesIn(await cluster.whenServed(names))).toEqual(names)
    for (const nodeId of cluster.nodeIds) await cluster.handshake(nodeId)
    await sleep(QUIET_MS)
    expect(pebble.counts).toEqual(ONE_OF_EACH)
    expect(cluster.validated.size).toBe(0)
    expect(present).toHaveLength(2)
    expect(await records()).toBe('ENODATA')
  })
})
