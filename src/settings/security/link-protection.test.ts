import { expect, test } from 'vitest'
import { STANDARD_AUTHORIZER } from '../authorizer-settings.ts'
import { loadConfig } from '../load.ts'

const MAP = 'listener.security.protocol.map'
const NAME = 'inter.broker.listener.name'
const PROTOCOL = 'security.inter.broker.protocol'
const SECRET = { 'loggerhead.cluster.secret': 'secret' }
const mapOf = (inside: string, controller = 'PLAINTEXT') => ({
  [MAP]: `OUTSIDE:PLAINTEXT,INSIDE:${inside},CONTROLLER:${controller}`,
})

const load = (overrides: Record<string, string>) =>
  loadConfig({
    overrides: {
      'node.id': 1,
      'controller.quorum.voters': '1@localhost:9093,2@localhost:9193,3@localhost:9293',
      'controller.listener.names': 'CONTROLLER',
      listeners: 'OUTSIDE://localhost:9092,INSIDE://localhost:9094,CONTROLLER://localhost:9093',
      ...mapOf('SSL'),
      ...overrides,
    },
  })

test.each<Record<string, string>>([
  { [NAME]: 'inside' },
  { [NAME]: 'INSIDE', ...mapOf('SASL_SSL') },
  { [NAME]: 'INSIDE', 'loggerhead.cluster.tls.optional': 'true' },
  { [NAME]: 'INSIDE', 'process.roles': 'controller', listeners: 'CONTROLLER://localhost:9093' },
  { [NAME]: 'OUTSIDE', [PROTOCOL]: 'SSL' },
  { [PROTOCOL]: 'SASL_SSL' },
])('a node does not replicate in clear text against %j', settings => {
  expect(() => load({ ...SECRET, ...settings })).toThrow(
    /specifies encryption, .* set CONTROLLER:SSL in listener\.security\.protocol\.map.*tls\.optional=true/,
  )
})

test.each<Record<string, string>>([
  { [NAME]: 'INSIDE', ...mapOf('SASL_PLAINTEXT') },
  { [PROTOCOL]: 'SASL_PLAINTEXT' },
  { 'authorizer.class.name': STANDARD_AUTHORIZER },
  { [MAP]: 'OUTSIDE:SASL_SSL,INSIDE:SSL', 'ssl.client.auth': 'required' },
])('a node with %j admits other nodes only with a secret', settings => {
  expect(() => load(settings)).toThrow(/could join the cluster .* set loggerhead\.cluster\.secret/)
  expect(load({ ...settings, ...SECRET }).quorum).not.toBeNull()
})

test.each<Record<string, string>>([
  {},
  { [NAME]: 'OUTSIDE' },
  { [NAME]: 'INSIDE', ...mapOf('SASL_SSL', 'SSL') },
  { [NAME]: 'INSIDE', ...mapOf('SSL', 'SSL'), 'loggerhead.cluster.tls.optional': 'true' },
])('a node starts with %j', settings => {
  expect(load(settings).quorum).not.toBeNull()
})

test('a node that runs alone replicates nothing, and starts', () => {
  const alone = { 'controller.quorum.voters': '1@localhost:9093', [NAME]: 'INSIDE', ...mapOf('SASL_SSL') }
  expect(load(alone).quorum).toBeNull()
})
