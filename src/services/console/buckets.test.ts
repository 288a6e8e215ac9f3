/**
 * Tests who sees buckets in the console. Amazon's SDK fills them, so the brokers have sockets.
 *
 * @module-tag system
 */
import { S3 } from '@aws-sdk/client-s3'
import { expect, test } from 'vitest'
import {
  AUTHORIZER,
  basicLogin,
  grant,
  passwordOf,
  passwordsOf,
  type Users,
} from '../../../test/support/fixtures/console-users.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { parseAddress } from '../../client/address.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { createBroker, type EmbeddedBroker } from '../../index.ts'

const ROUTES = ['objects?bucket=photos', 'object?bucket=photos&key=a', 'object/content?bucket=photos&key=a']

const get = ({ consoleUrl }: EmbeddedBroker, route: string, user?: string) =>
  fetch(`${consoleUrl}/api/v1/${route}`, { headers: user ? { authorization: basicLogin(user) } : {} })

const statusesOf = (broker: EmbeddedBroker, user?: string) =>
  Promise.all(ROUTES.map(async route => (await get(broker, route, user)).status))

test('each user sees as much of a bucket as the access rules on its topic allow', async () => {
  const users: Users = {
    nobody: [],
    lister: ['DESCRIBE TOPIC __bucket.photos'],
    reader: ['READ TOPIC __bucket.photos'],
  }
  await using broker = await createBroker({
    console: true,
    buckets: ['photos'],
    users: { admin: passwordOf('admin'), ...passwordsOf(users) },
    config: { ...AUTHORIZER, 'super.users': 'User:admin' },
  })
  const login = { mechanism: 'PLAIN', user: 'admin', password: passwordOf('admin') } as const
  const client = new KafkaClient({ bootstrap: [parseAddress(broker.address)!], world: nodeWorld(), login })
  await grant(client, users).finally(() => client.close())
  await new S3(broker.s3).putObject({ Bucket: 'photos', Key: 'a', Body: 'tea' })

  const rowsOf = async (user: string) => JSON.parse(await (await get(broker, 'buckets', user)).text()).rows
  expect(await rowsOf('nobody')).toEqual([])
  expect(Object.keys((await rowsOf('reader'))[0].summary).sort()).toEqual(['liveBytes', 'logBytes'])
  expect((await rowsOf('admin'))[0].summary.configuration).toEqual({ versioning: 'Off', notifiedTopics: [] })
  expect(await statusesOf(broker, 'nobody')).toEqual([403, 403, 403])
  expect(await statusesOf(broker, 'lister')).toEqual([200, 403, 403])
  expect(await statusesOf(broker, 'reader')).toEqual([200, 200, 200])
  expect((await get(broker, 'object/content?bucket=photos&key=b', 'reader')).status).toBe(404)
})

test('a console without logins shows nothing of an object store that demands a key', async () => {
  const config = { 'loggerhead.s3.access.key.id': 'app', 'loggerhead.s3.secret.access.key': 'long-secret' }
  await using broker = await createBroker({ console: true, buckets: ['photos'], config })
  await new S3(broker.s3).putObject({ Bucket: 'photos', Key: 'a', Body: 'tea' })
  expect([(await get(broker, 'buckets')).status, ...(await statusesOf(broker))]).toEqual([403, 403, 403, 403])
})
