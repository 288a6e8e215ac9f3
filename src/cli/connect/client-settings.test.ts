import { X509Certificate } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { certificatePath, certificateText } from '../../../test/support/fixtures/certificates.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { loginFrom } from './client-login.ts'
import { ClientSettings, type ConnectFlags } from './client-settings.ts'
import { tlsFrom } from './client-tls.ts'

const clock = new NodeClock()
const noServers = { addresses: [], timeoutMs: 0, waitsForStart: false }
const scram = 'org.apache.kafka.common.security.scram.ScramLoginModule'

async function fileWith(text: string, name = 'client.properties'): Promise<string> {
  const path = join(await temporaryFolder(), name)
  writeFileSync(path, text)
  return path
}

async function read(options: ConnectFlags, env: Record<string, string> = {}, typed?: string) {
  const prompt = { askSecret: async () => typed }
  const settings = await ClientSettings.load(options, env)
  return { login: await loginFrom(settings, clock, prompt), tls: await tlsFrom(settings, prompt, noServers) }
}

test('without options, connections are plain', async () => {
  expect(await read({})).toEqual({ login: undefined, tls: undefined })
  expect(await read({}, { LOGGERHEAD_PASSWORD: 'for another cluster' })).toMatchObject({ login: undefined })
})

test("ciphers may have Java's names, and allow only their own version of TLS", async () => {
  const { tls } = await read({ property: ['ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384'] })
  expect(tls?.context()).toMatchObject({
    ciphers: 'ECDHE-RSA-AES256-GCM-SHA384',
    versions: { oldest: 'TLSv1.2', newest: 'TLSv1.2' },
  })
})

test('a login in sasl.jaas.config may have comments and single quotes', async () => {
  const jaas = `${scram} required username='ann' password='milk' /* password="old" */;`
  const { login } = await read({ property: [`sasl.jaas.config=${jaas}`] })
  expect(login).toMatchObject({ user: 'ann', password: 'milk' })
})

test("reads the client.properties of Kafka's tools", async () => {
  const commandConfig = await fileWith(`
    security.protocol=SASL_SSL
    sasl.mechanism=SCRAM-SHA-512
    sasl.jaas.config=${scram} required \\
      username="alice" \\
      password="a \\\\"b\\\\" = c;" ;
    ssl.truststore.type=PEM
    ssl.truststore.location=${certificatePath('authority.pem').replaceAll('\\', '/')}
    ssl.endpoint.identification.algorithm=`)
  const { login, tls } = await read({ commandConfig })
  const password = 'a "b" = c;'
  expect(login).toEqual({ mechanism: 'SCRAM-SHA-512', user: 'alice', password, isToken: false })
  expect(tls?.checksName).toBe(false)
  expect(tls?.context()).toMatchObject({ authorities: certificateText('authority.pem') })
})

test('reads a delegation token, and the names that kcat uses', async () => {
  const token = `sasl.jaas.config=${scram} required username="id" password="hmac" tokenauth="true";`
  expect((await read({ property: [token] })).login).toMatchObject({ user: 'id', isToken: true })
  const property = [
    'sasl.mechanisms=PLAIN',
    'sasl.username=bob',
    'sasl.password=x',
    'security.protocol=sasl_ssl',
  ]
  const { login, tls } = await read({ property })
  expect(login).toEqual({ mechanism: 'PLAIN', user: 'bob', password: 'x', isToken: false })
  expect(tls?.checksName).toBe(true)
})

test('a certificate can be in a file of its own, in a key store or in the settings', async () => {
  const pem = certificateText('alice.pem')
  const keyStore = `ssl.keystore.location=${certificatePath('server.p12')}`
  const found = await Promise.all([
    read({ tlsCert: certificatePath('alice.pem') }),
    read({ tlsCert: certificatePath('alice.pem'), tlsKey: certificatePath('alice.pem') }),
    read({ property: [`ssl.certificate.pem=${pem}`, `ssl.key.pem=${pem}`] }),
    read({ property: [keyStore, 'ssl.keystore.password=secret'] }),
    read({
      property: [`ssl.keystore.location=${certificatePath('several.jks')}`, 'ssl.key.password=alice-key'],
    }),
  ])
  const subjects = found.map(({ tls }) => new X509Certificate(tls!.context().certificate!).subject)
  expect(subjects.map(subject => /CN=(.*)/.exec(subject)?.[1])).toEqual([
    'alice',
    'alice',
    'alice',
    'localhost',
    'alice',
  ])
  await expect(read({ property: [keyStore] })).rejects.toThrow('server.p12 (-X): ')
})

test('a user from the command line does not get the password of another one in the file', async () => {
  const commandConfig = await fileWith('sasl.username=alice\nsasl.password=hers\nsecurity.protocol=SASL_SSL')
  await expect(read({ commandConfig, user: 'bob' })).rejects.toThrow('the password for bob is missing')
  const { login, tls } = await read({ commandConfig, user: 'bob' }, { LOGGERHEAD_PASSWORD: 'his' })
  expect(login).toEqual({
    mechanism: 'SCRAM-SHA-256',
    isDefault: true,
    user: 'bob',
    password: 'his',
    isToken: false,
  })
  expect(tls).toBeDefined()
})

test('a missing password is asked for', async () => {
  expect((await read({ user: 'bob' }, {}, 'typed')).login).toMatchObject({ user: 'bob', password: 'typed' })
  expect((await read({ user: 'bob' }, { LOGGERHEAD_PASSWORD: 'set' }, 'typed')).login).toMatchObject({
    password: 'set',
  })
})

test.each([
  ['ssl.certificate.location', 'server-encrypted.pem'],
  ['ssl.keystore.location', 'server.p12'],
  ['ssl.keystore.location', 'server.jks'],
  ['ssl.truststore.location', 'authority.p12'],
])('the password of %s=%s is asked for', async (name, file) => {
  const options = { property: [`${name}=${certificatePath(file)}`] }
  const { certificate, authorities } = (await read(options, {}, 'secret')).tls!.context()
  expect(certificate ?? authorities).toContain('BEGIN CERTIFICATE')
  await expect(read(options, {}, 'wrong')).rejects.toThrow('password')
})

test('the file of an option names the brokers, even if a variable names others', async () => {
  const commandConfig = await fileWith('bootstrap.servers=file:1')
  const brokers = async (options: ConnectFlags, env = {}) =>
    (await ClientSettings.load(options, { LOGGERHEAD_BROKERS: 'variable:1', ...env })).text(
      'bootstrap.servers',
    )
  expect(await brokers({ commandConfig })).toBe('file:1')
  expect(await brokers({ commandConfig, brokers: 'option:1' })).toBe('option:1')
  expect(await brokers({}, { LOGGERHEAD_COMMAND_CONFIG: commandConfig })).toBe('variable:1')
})

test('a token comes from the environment, or from a file that is read for each login', async () => {
  const given = await read({}, { LOGGERHEAD_TOKEN: 'abc' })
  expect(given.login).toMatchObject({ mechanism: 'OAUTHBEARER' })
  const path = await fileWith('first\n', 'token')
  const property = [
    'sasl.mechanism=OAUTHBEARER',
    `sasl.oauthbearer.token.endpoint.url=${pathToFileURL(path)}`,
  ]
  const { login } = await read({ property })
  if (login?.mechanism !== 'OAUTHBEARER') throw new Error('another mechanism')
  expect(await login.token()).toBe('first')
  writeFileSync(path, 'second')
  expect(await login.token()).toBe('second')
})

test('a user for development gets a token without a signature', async () => {
  const module = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule'
  const { login } = await read({
    property: [`sasl.jaas.config=${module} required unsecuredLoginStringClaim_sub="carol";`],
  })
  if (login?.mechanism !== 'OAUTHBEARER') throw new Error('another mechanism')
  const [header, claims, signature] = (await login.token()).split('.')
  expect(JSON.parse(String(Buffer.from(header!, 'base64url')))).toEqual({ alg: 'none' })
  expect(JSON.parse(String(Buffer.from(claims!, 'base64url')))).toMatchObject({ sub: 'carol' })
  expect(signature).toBe('')
})

test.each([
  [['-X', 'security.protocol=TLS'], 'security.protocol=TLS (-X): must be PLAINTEXT, SSL,'],
  [['-X', 'sasl.mechanism=GSSAPI'], 'sasl.mechanism=GSSAPI (-X): must be PLAIN, SCRAM-SHA-256,'],
  [['-X', 'sasl.mechanism=PLAIN'], 'authentication requires a user name: set --user'],
  [['-X', 'sasl.mechanism=OAUTHBEARER'], 'the token is missing: set LOGGERHEAD_TOKEN'],
  [['-X', 'sasl.jaas.config=secret'], 'sasl.jaas.config (-X): must have the form MODULE required'],
  [['-X', 'secret'], '-X: must be name=value'],
  [['-X', 'ssl.enabled.protocols=SSLv3'], 'must contain TLSv1.2 or TLSv1.3'],
  [['-X', 'ssl.crl.location=/crl.pem'], 'ssl.crl.location (-X) cannot be enforced'],
  [['-X', 'ssl.engine.factory.class=a.Engines'], 'ssl.engine.factory.class (-X) cannot be enforced'],
  [['--command-config', '/none'], '--command-config: /none cannot be read (ENOENT)'],
  [['--tls-ca', '/none'], '--tls-ca: /none cannot be read (ENOENT)'],
])('%j is refused with advice, and without a secret', async (args, text) => {
  const { code, notes } = await runCommand(['topic', 'list', ...args])
  expect(code).toBe(2)
  expect(notes.join('\n')).toContain(text)
  expect(notes.join('\n')).not.toContain('secret')
})
