/** @module-tag system */
import { once } from 'node:events'
import { connect } from 'node:tls'
import { expect, test } from 'vitest'
import { createBroker, createCluster, type EmbeddedBroker } from '../index.ts'
import { firstPortsOf, nodeConfigOf } from './cluster-options.ts'

const config = {
  'loggerhead.certificates.source': 'cluster',
  'loggerhead.certificates.passphrase': 'x',
} as const
const acme = {
  'loggerhead.acme.terms.accepted': true,
  'loggerhead.acme.directory.url': 'https://127.0.0.1:1/directory',
  'loggerhead.acme.names': 'kafka.example.test',
  'loggerhead.acme.http.port': 0,
} as const

/** Returns the issuer of a broker's certificate. Rejects unless the certificate leads to this authority. */
async function issuerOf({ port }: EmbeddedBroker, ca: string | undefined): Promise<string | undefined> {
  const socket = connect({ host: 'localhost', port, ca })
  await once(socket, 'secureConnect')
  const issuer = socket.getPeerX509Certificate()?.issuer
  socket.destroy()
  return issuer
}

test("clients trust the cluster's own authority at once, and a reset keeps it", async () => {
  await using broker = await createBroker({ tls: true, config })
  const { authority } = broker
  expect(await issuerOf(broker, authority)).toMatch(/^CN=Loggerhead cluster/)
  await broker.reset()
  expect(broker.authority).toBe(authority)
})

test('all brokers of a cluster have a certificate of its authority', async () => {
  await using cluster = await createCluster({ nodes: 2, tls: true, config })
  for (const id of [1, 2])
    expect(await issuerOf(cluster.node(id), cluster.authority)).toMatch(/^CN=Loggerhead cluster/)
})

test('a broker that gets no certificate by ACME says why', async () => {
  await expect(
    createBroker({ tls: true, config: { ...config, ...acme, 'loggerhead.certificates.source': 'acme' } }),
  ).rejects.toThrow(/^there is no certificate from acme: .*127\.0\.0\.1:1/)
})

test('only the first broker of a cluster answers challenges, also if just one port uses ACME', () => {
  const options = {
    config: { ...config, ...acme, 'listener.name.events.loggerhead.certificates.source': 'acme' },
  }
  const nodeIds = [1, 2]
  const portOf = (nodeId: number) =>
    nodeConfigOf(options, { nodeId, nodeIds, ports: firstPortsOf({}, nodeId) }).value(
      'loggerhead.acme.http.port',
    )
  expect(nodeIds.map(portOf)).toEqual([0, -1])
})
