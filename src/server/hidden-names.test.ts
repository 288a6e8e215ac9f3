import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { CONSOLE_PORT, ConsoleFixture } from '../../test/support/fixtures/console-fixture.ts'
import { basicLogin } from '../../test/support/fixtures/console-users.ts'
import { serveHealth, serveProbe } from '../services/etcd/http/health.ts'
import { hideNames } from './hidden-names.ts'

const hide = (text: string, key = 'key') => hideNames(text, Buffer.from(key), async () => {})
const WITHOUT_ACLS = { 'authorizer.class.name': '', 'super.users': '' }

test('hides all labels that are not known to be public, whatever their values contain', async () => {
  const text = 'a{topic="",partition="0",client_id="x\\",type=\\"y",consumergroup="jobs.redrive"} 1\n'
  expect(await hide(text.repeat(2_000))).toBe((await hide(text)).repeat(2_000))
  expect(await hide(text)).toMatch(
    /^a\{topic="",partition="0",client_id="hidden-\w{16}",consumergroup="hidden-\w{16}\.redrive"\} 1\n$/,
  )
  expect(await hide(text, 'another key')).not.toBe(await hide(text))
})

test('keeps the label values that the shipped alerts and dashboards select', async () => {
  const files = ['cluster', 'groups', 'queues', 'raft', 'storage', 'topics'].map(n => `dashboards/${n}.json`)
  const queries = ['alerts.yaml', ...files]
    .map(name => readFileSync(new URL(`../../docker/monitoring/${name}`, import.meta.url), 'utf8'))
    .join()
  const selected = new Set(queries.matchAll(/(\w+)(?:=|!=|=~|!~)\\?"\w/g).map(([, label]) => label))
  for (const ofPrometheus of ['job', 'alertstate']) selected.delete(ofPrometheus)
  const text = `a{${[...selected].map(label => `${label}="x"`)}} 1`
  expect([selected.has('limit'), await hide(text)]).toEqual([true, text])
})

test('with SASL but without ACLs, names require a login on both ports, and brokers agree on aliases', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.createTopic('payroll')
      await fixture.produce('payroll', ['a'])
      const scrape = async (nodeId: number, port?: number, headers = {}) => {
        const { status, body } = await fixture.cluster.portOf(nodeId, port).fetch('GET /metrics', '', headers)
        return status === 200 ? String(body) : status
      }
      const aliases = new Set<string>()
      for (const [nodeId, port] of [[1, CONSOLE_PORT], [2]] as const) {
        const text = String(await scrape(nodeId, port))
        expect(text).not.toContain('payroll')
        aliases.add(/^kafka_log_log_size\{topic="(hidden-\w+)"/m.exec(text)![1]!)
        expect(await scrape(nodeId, port, { authorization: basicLogin('admin') })).toContain('"payroll"')
        expect(await scrape(nodeId, port, { authorization: basicLogin('admin', 'wrong') })).toBe(401)
        expect(await scrape(nodeId, port, { ':authority': 'a.example' })).toBe(403)
      }
      expect(aliases.size).toBe(1)
    },
    { brokers: 2, users: {}, settings: WITHOUT_ACLS },
  ))

test.each([
  ['PLAINTEXT', true],
  ['SASL_PLAINTEXT', false],
])('if a broker has a listener %s, a dedicated controller names topics to strangers: %s', (name, isNamed) =>
  ConsoleFixture.play(
    async ({ cluster }) => {
      await cluster.createTopic('payroll', [[1]])
      await cluster.pause(200)
      cluster.brokers.get(2)!.context.logger.warn({ event: 'records-lost' }, 'payroll-0')
      const { body } = await cluster.portOf(2, CONSOLE_PORT).fetch('GET /health/ready')
      expect(String(body).includes('payroll')).toBe(isNamed)
    },
    {
      brokers: 2,
      settings: nodeId =>
        nodeId === 2
          ? { 'process.roles': 'controller', listeners: 'CONTROLLER://broker-2:9093' }
          : {
              listeners: `PLAINTEXT://broker-1:9092,${name === 'PLAINTEXT' ? '' : `${name}://broker-1:9094,`}CONTROLLER://broker-1:9093`,
              'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
            },
    },
  ),
)

test("etcd's probes do not name the partitions on which a broker is catching up", async () => {
  const sources = {
    open: () => Promise.reject(new Error('unused')),
    isUsed: () => false,
    hasController: () => true,
    readiness: { reason: 'this node is catching up on 1 partition (payroll-0)' },
  }
  const query = new URLSearchParams()
  for (const response of [await serveHealth(query, sources), await serveProbe('/readyz', query, sources)])
    expect(response).toMatchObject({ status: 503, body: expect.not.stringContaining('payroll') })
})
