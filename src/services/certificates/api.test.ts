/** @module-tag system */
import { expect, onTestFinished, test } from 'vitest'
import {
  AUTHORIZER,
  basicLogin,
  grant,
  passwordOf,
  passwordsOf,
} from '../../../test/support/fixtures/console-users.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { createCluster, type EmbeddedBroker } from '../../index.ts'

const SETTINGS = {
  'loggerhead.certificates.source': 'cluster',
  'loggerhead.certificates.passphrase': 'a long and random passphrase',
  'loggerhead.http.port': 0,
} as const

/** Returns the status of a request, and the fields of the body. */
async function call({ httpUrl }: EmbeddedBroker, line: string, headers: Record<string, string> = {}) {
  const [method, path] = line.split(' ') as [string, string]
  const response = await fetch(`${httpUrl}${path}`, { method, headers })
  const body = await response.text()
  expect(body).not.toMatch(/PRIVATE|"key"|passphraseId/)
  return { status: response.status, ...(body.startsWith('{') && JSON.parse(body)) }
}

test('reading needs the right to describe the cluster, and a change the right to alter it', async () => {
  const users = { guest: [], reader: ['DESCRIBE CLUSTER'], operator: ['ALTER CLUSTER'] } as const
  const config = { ...SETTINGS, ...AUTHORIZER, 'super.users': 'User:admin' }
  const { broker } = await startLiveBroker({ config, users: passwordsOf(users) })
  const login = { mechanism: 'PLAIN', user: 'admin', password: passwordOf('admin') } as const
  const client = new KafkaClient({ bootstrap: [...broker.listeners], world: nodeWorld(), login })
  await grant(client, users).finally(() => client.close())
  const as = (user: string, line: string, more = {}) =>
    call(broker, line, { authorization: basicLogin(user), ...more })
  for (const [line, right, lacking, having] of [
    ['GET /certificates', 'DESCRIBE', 'guest', 'reader'],
    ['POST /certificates/renew', 'ALTER', 'reader', 'operator'],
    ['POST /certificates/rotate', 'ALTER', 'reader', 'operator'],
    ['POST /certificates/switch', 'ALTER', 'reader', 'operator'],
  ] as const) {
    expect((await call(broker, line)).status).toBe(401)
    expect((await as(lacking, line)).message).toContain(`needs the permission ${right} on the cluster`)
    expect((await as(having, line, { origin: 'https://elsewhere.example' })).status).toBe(403)
    expect(await as(having, line), line).toMatchObject({ status: 200 })
  }
  expect((await as('operator', 'GET /certificates/rotate')).status).toBe(405)
})

test('a broker that is not the controller rotates through it, and says why if it cannot', async () => {
  const cluster = await createCluster({ config: SETTINGS })
  onTestFinished(() => cluster.close())
  const isController = async (id: number) =>
    /activecontrollercount 1/.test(await (await fetch(`${cluster.node(id).httpUrl}/metrics`)).text())
  const own = (await isController(1)) ? 2 : 1
  const post = (command: string) => call(cluster.node(own), `POST /certificates/${command}`)
  const rolesAfter = async (command: string) =>
    (await post(command)).authorities?.map(({ role }: { role: string }) => role)
  expect(await post('switch')).toMatchObject({
    status: 400,
    message: 'no rotation is in progress: run loggerhead certificate rotate',
  })
  expect(await rolesAfter('rotate')).toEqual(['current', 'next'])
  expect(await rolesAfter('switch')).toEqual(['current', 'retired'])

  await Promise.all([3 - own, 3].map(id => cluster.kill(id)))
  expect(await post('rotate')).toMatchObject({ status: 503, message: expect.stringMatching(/controller/) })
  // Its own certificate needs no other node.
  const [before] = (await call(cluster.node(own), 'GET /certificates')).certificates
  expect((await post('renew')).certificates[0].serialNumber).not.toBe(before.serialNumber)
})
