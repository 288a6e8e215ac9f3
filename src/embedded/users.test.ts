/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { nodeWorld } from '../base/node/node-world.ts'
import { parseAddress } from '../client/address.ts'
import { KafkaClient } from '../client/kafka-client.ts'
import type { PasswordLogin } from '../client/login.ts'
import { createBroker, createCluster, type EmbeddedBroker } from '../index.ts'

const [user, password] = ['a=p,p', ' {"s,e:c\\r€t" ']
const users = { [user]: password }
const config = { 'connection.failed.authentication.delay.ms': 0 }

async function connect({ address, authority }: EmbeddedBroker, login?: PasswordLogin): Promise<void> {
  const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
  const tls = authority
    ? { context: () => ({ authorities: authority, versions }), checksName: true }
    : undefined
  const client = new KafkaClient({ bootstrap: [parseAddress(address)!], world: nodeWorld(), tls, login })
  await client.refresh([]).finally(() => client.close())
}

test.each([false, true])('only users can connect, with each mechanism (TLS: %s)', async tls => {
  await using broker = await createBroker({ users, tls, config })
  for (const mechanism of ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const) {
    await connect(broker, { mechanism, user, password })
    await expect(connect(broker, { mechanism, user, password: password.trim() })).rejects.toMatchObject({
      error: 'SASL_AUTHENTICATION_FAILED',
    })
  }
  await expect(connect(broker)).rejects.toMatchObject({ code: 'login-required' })
})

test('every broker of a cluster knows the users', async () => {
  await using cluster = await createCluster({ users, nodes: 2 })
  for (const id of [1, 2]) await connect(cluster.node(id), { mechanism: 'SCRAM-SHA-256', user, password })
  await expect(connect(cluster.node(2))).rejects.toMatchObject({ code: 'login-required' })
})

test.each([
  {},
  {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true,
  },
])('only users can read keys on the port of the store, with %j', async config => {
  await using broker = await createBroker({ users: { app: 'secret' }, kv: true, config })
  await broker.kv.put('greeting', 'hello')
  const statusWith = async (headers: Record<string, string>) =>
    (await fetch(`${broker.kvUrl}/kv/v1/keys/greeting`, { headers })).status
  expect(await statusWith({})).toBe(401)
  expect(await statusWith({ authorization: `Basic ${btoa('app:secret')}` })).toBe(200)
})

test.each([{}, { app: '' }, { app: undefined }, 'app:secret'])('%j is refused as users', async users => {
  await expect(createBroker({ users: users as never })).rejects.toThrow('must map each name to a password')
})
