/**
 * What an operator can grant to callers whom Kafka refuses, and what must not count as such a grant.
 *
 * @module-tag system
 */
import { expect, onTestFinished, test } from 'vitest'
import { allSettings } from '../../src/services/catalogue.ts'
import { loadConfig } from '../../src/settings/load.ts'
import { NbdClient } from '../support/clients/nbd-client.ts'
import { NfsClient } from '../support/clients/nfs-client.ts'
import { AUTHORIZER, passwordOf, passwordsOf } from '../support/fixtures/console-users.ts'
import { LOCAL, REMOTE, Target, type Visitor } from './target.ts'

const MUTUAL_TLS = { listeners: 'SSL://:0', 'ssl.client.auth': 'required' }
const SASL = { listeners: 'SASL_PLAINTEXT://:0', 'loggerhead.users': JSON.stringify(passwordsOf({})) }

async function start(settings: object): Promise<Target> {
  const target = await new Target().start(settings)
  onTestFinished(() => target.served.close())
  return target
}

const put = async (visitor: Visitor, key: string) =>
  (await visitor.fetch('kv', `PUT /kv/v1/keys/${key}`, 1)).status
const auth = async (visitor: Visitor, path: string, body: object) =>
  (await visitor.fetch('kv', `POST /v3/auth/${path}`, body)).text
const addUser = (visitor: Visitor, name: string) =>
  auth(visitor, 'user/add', { name, password: passwordOf(name) })

test('with client certificates, a stranger cannot plant a user for a later move to SASL, or create the store', async () => {
  const target = await start(MUTUAL_TLS)
  const { state } = target
  const stranger = target.as({ host: REMOTE })
  expect(await addUser(stranger, 'admin')).toContain('user name is empty')
  expect(await put(stranger, 'a')).toBe(401)
  expect(await auth(stranger, 'status', {})).toContain('"enabled":true')
  expect(await auth(stranger, 'authenticate', { name: 'a', password: 'b' })).toContain(
    'authentication failed',
  )
  expect(target.state).toBe(state)
  await addUser(target.as({ host: REMOTE, hasCertificate: true }), 'bob')
  await target.start({ listeners: SASL.listeners })
  expect(await target.as({ host: REMOTE, user: 'admin' }).askKafka('a')).toBe('refused')
  expect(await target.as({ host: REMOTE, user: 'bob' }).askKafka('a')).not.toBe('refused')
})

test('the first client of the store can log in before the store exists', async () => {
  const target = await start(SASL)
  const login = { name: 'admin', password: passwordOf('admin') }
  const { token } = JSON.parse(await auth(target.as({ host: REMOTE }), 'authenticate', login))
  expect(await put(target.as({ host: REMOTE, headers: { token } }), 'a')).toBe(201)
})

test.each([
  [
    'a password',
    MUTUAL_TLS,
    { hasCertificate: true },
    { user: 'bob' },
    { name: 'bob', password: passwordOf('bob') },
  ],
  ['a certificate', SASL, { user: 'admin' }, { hasCertificate: true }, { name: 'alice' }],
])(
  'a role lets in a user with %s that Kafka does not accept, and only for its keys',
  async (_, settings, ofAdmin, ofUser, account) => {
    const target = await start(settings)
    const [admin, user] = [target.as({ host: REMOTE, ...ofAdmin }), target.as({ host: REMOTE, ...ofUser })]
    await auth(admin, 'user/add', account)
    expect(await put(user, 'a')).toBe(403)
    await auth(admin, 'role/add', { name: 'writer' })
    await auth(admin, 'role/grant', { name: 'writer', perm: { permType: 'READWRITE', key: btoa('a') } })
    await auth(admin, 'user/grant', { user: account.name, role: 'writer' })
    expect([await put(user, 'a'), await put(user, 'b')]).toEqual([201, 403])
    expect(await addUser(user, 'eve')).toContain('permission denied')
  },
)

test('loggerhead.kv.public opens the keys, and the users only if Kafka has no logins', async () => {
  const target = await start({ ...SASL, 'loggerhead.kv.public': true })
  expect(await put(target.as({ host: REMOTE }), 'a')).toBe(201)
  expect(await addUser(target.as({ host: REMOTE }), 'root')).toContain('user name is empty')
  await target.start({ listeners: 'PLAINTEXT://127.0.0.1:0', 'loggerhead.kv.public': true })
  expect(await addUser(target.as({ host: REMOTE }), 'root')).toContain('"header"')
})

test("without logins, volumes that are served only to the broker's machine are managed only from there", async () => {
  const target = await start({ 'loggerhead.volumes.listeners': 'nbd://127.0.0.1:0' })
  expect((await target.as({ host: LOCAL }).fetch('http', 'PUT /volumes/db', { size: 512 })).status).toBe(200)
  expect((await target.as({ host: REMOTE }).fetch('http', 'DELETE /volumes/db?force=true')).text).toContain(
    'PORT_NOT_REACHABLE',
  )
})

test.each([
  ['logins', SASL, { user: 'admin' }],
  ['ACLs', { ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' }, {}],
])(
  'with %s, NBD and NFS admit the local machine only if an operator has listed it',
  async (_, settings, ofAdmin) => {
    const target = await start({})
    await target.as({ host: LOCAL }).fetch('http', 'PUT /volumes/db', { size: 512 })
    await target.as({ host: LOCAL }).fetch('http', 'PUT /files/db', {})
    const outcomes = async () => {
      const neighbour = target.as({ host: LOCAL })
      const nfs = await NfsClient.connect(neighbour.network, neighbour.addressOf('files'))
      const results = await Promise.allSettled([
        NbdClient.open(neighbour.network, neighbour.addressOf('volumes'), 'db/holder').then(disk =>
          disk.disconnect(),
        ),
        nfs.mount('/db'),
      ])
      nfs.close()
      return results.map(({ status }) => status)
    }
    expect(await outcomes()).toEqual(['fulfilled', 'fulfilled'])
    await target.start(settings)
    const admin = target.as({ host: LOCAL, ...ofAdmin })
    await admin.fetch('http', 'POST /volumes/db/configure', { size: 1_024 })
    expect(await outcomes()).toEqual(['rejected', 'rejected'])
    expect((await admin.fetch('http', 'GET /volumes/db')).text).toContain('"rules":[]')
    for (const kind of ['volumes', 'files'])
      await admin.fetch('http', `POST /${kind}/db/configure`, { rules: [{ range: LOCAL }] })
    expect(await outcomes()).toEqual(['fulfilled', 'fulfilled'])
  },
)

test('in the image, the store listens only on localhost', () => {
  const config = loadConfig({ table: allSettings(), overrides: { 'loggerhead.container': true } })
  expect(config.anyValue('loggerhead.kv.listeners')).toEqual(['http://localhost:2379'])
})
