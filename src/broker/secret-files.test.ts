import { describe, expect, test } from 'vitest'
import { makeDurableDirectory, parentOf, replaceFile } from '../base/disk.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { jaasUsers } from '../settings/jaas.ts'
import type { Config } from '../settings/load.ts'
import { loadConfigWithSecrets } from '../settings/secret-files.ts'

async function load(env: NodeJS.ProcessEnv, files: Record<string, string> = {}): Promise<Config> {
  const disk = new MemoryDisk()
  for (const [path, text] of Object.entries(files)) {
    await makeDurableDirectory(disk, parentOf(path))
    await replaceFile(disk, path, Buffer.from(text))
  }
  return loadConfigWithSecrets({ env: { LOGGERHEAD_CONTAINER: 'true', ...env } }, disk)
}

const tlsOf = ({ given }: Config) =>
  Object.fromEntries(
    [...given].filter(([name]) => name.includes('ssl.')).map(([name, { text }]) => [name, text]),
  )
const warningsOf = ({ notices }: Config) => notices.filter(({ level }) => level === 'warn')

test('the passphrases and the secret of the cluster may come from files', async () => {
  const env = {
    KAFKA_LISTENERS: 'SSL://:9093',
    LOGGERHEAD_CERTIFICATES_SOURCE: 'cluster',
    LOGGERHEAD_CERTIFICATES_PASSPHRASE_FILE: '/run/new',
    LOGGERHEAD_CERTIFICATES_PASSPHRASE_OLD_FILE: '/run/old',
    LOGGERHEAD_CLUSTER_SECRET_FILE: '/run/secret',
  }
  const config = await load(env, { '/run/new': 'one\n', '/run/old': 'two', '/run/secret': 'three' })
  const names = ['certificates.passphrase', 'certificates.passphrase.old', 'cluster.secret'] as const
  expect(names.map(name => config.value(`loggerhead.${name}`))).toEqual(['one', 'two', 'three'])
  expect(warningsOf(config)).toEqual([])
  await expect(load(env)).rejects.toThrow('/run/secret (LOGGERHEAD_CLUSTER_SECRET_FILE) cannot be read')
})

describe('the variables of Apache and Confluent', () => {
  const env = {
    KAFKA_LISTENERS: 'SSL://:9093',
    KAFKA_SSL_KEYSTORE_FILENAME: 'key.jks',
    KAFKA_SSL_KEYSTORE_CREDENTIALS: 'store',
    KAFKA_SSL_KEY_CREDENTIALS: 'key',
    KAFKA_SSL_TRUSTSTORE_FILENAME: 'trust.jks',
    KAFKA_SSL_TRUSTSTORE_CREDENTIALS: 'trust',
  }
  const files = { '/etc/kafka/secrets/store': 'one\n', '/etc/kafka/secrets/key': 'two' }

  test('name stores, and files with their passwords', async () => {
    const config = await load(env, { ...files, '/etc/kafka/secrets/trust': 'three\r\n' })
    expect(tlsOf(config)).toEqual({
      'ssl.keystore.location': '/etc/kafka/secrets/key.jks',
      'ssl.keystore.password': 'one',
      'ssl.key.password': 'two',
      'ssl.truststore.location': '/etc/kafka/secrets/trust.jks',
      'ssl.truststore.password': 'three',
    })
    expect(warningsOf(config)).toEqual([])
  })

  test('need their files only if a listener has TLS, and the setting is not given directly', async () => {
    await expect(load(env, files)).rejects.toThrow(
      '/etc/kafka/secrets/trust (KAFKA_SSL_TRUSTSTORE_CREDENTIALS) cannot be read (ENOENT): put the file there',
    )
    expect(tlsOf(await load({ ...env, KAFKA_LISTENERS: 'PLAINTEXT://:9092' }))).toEqual({})
    const direct = await load({ ...env, KAFKA_SSL_TRUSTSTORE_PASSWORD: 'direct' }, files)
    expect(direct.value('ssl.truststore.password')).toBe('direct')
  })
})

describe("Bitnami's image", () => {
  const certs = '/opt/bitnami/kafka/config/certs'
  const listeners = { KAFKA_CFG_LISTENERS: 'SSL://:9093,SASL_SSL://:9094' }

  test('has JKS files under fixed names, and demands certificates of clients', async () => {
    const files = {
      [`${certs}/kafka.keystore.jks`]: '',
      '/bitnami/kafka/config/certs/kafka.truststore.jks': '',
    }
    const config = await load(
      { ...listeners, KAFKA_CERTIFICATE_PASSWORD: 'pw', KAFKA_TLS_TYPE: 'JKS' },
      files,
    )
    expect(tlsOf(config)).toEqual({
      'ssl.client.auth': 'required',
      'ssl.keystore.location': `${certs}/kafka.keystore.jks`,
      'ssl.keystore.password': 'pw',
      'ssl.key.password': 'pw',
      'ssl.truststore.location': '/bitnami/kafka/config/certs/kafka.truststore.jks',
      'ssl.truststore.password': 'pw',
    })
    expect(warningsOf(config)).toEqual([])
    expect(tlsOf(await load({ ...listeners, LOGGERHEAD_CONTAINER: 'false' }, files))).toEqual({})
  })

  test('has PEM files, and its own variables for the certificates of clients', async () => {
    const env = {
      KAFKA_TLS_TYPE: 'PEM',
      KAFKA_TLS_TRUSTSTORE_FILE: '/ca.pem',
      KAFKA_TLS_CLIENT_AUTH: 'none',
      KAFKA_TLS_SSL_CLIENT_AUTH: 'requested',
      KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH: 'required',
    }
    const files = { [`${certs}/kafka.keystore.pem`]: 'chain', [`${certs}/kafka.keystore.key`]: 'key' }
    expect(tlsOf(await load({ ...listeners, ...env }, files))).toEqual({
      'ssl.client.auth': 'none',
      'listener.name.ssl.ssl.client.auth': 'requested',
      'listener.name.sasl_ssl.ssl.client.auth': 'required',
      'ssl.keystore.certificate.chain': 'chain',
      'ssl.keystore.key': 'key',
      'ssl.truststore.location': '/ca.pem',
    })
  })

  test('has a list of users and one of their passwords, and no user by default', async () => {
    const users = { ...listeners, KAFKA_CLIENT_USERS: 'alice,bob' }
    const config = await load({ ...users, KAFKA_CLIENT_PASSWORDS_FILE: '/run/pw' }, { '/run/pw': 'a;b\n' })
    expect(config.value('loggerhead.users')).toBe('alice:a,bob:b')
    expect(config.value('sasl.enabled.mechanisms')).toContain('PLAIN')
    await expect(load(users)).rejects.toThrow('has 2 entries, and KAFKA_CLIENT_PASSWORDS has 0')
    expect((await load(listeners)).value('loggerhead.users')).toBeNull()
  })

  test('offers PLAIN by default, for users of any source', async () => {
    const mechanismsOf = async (...sources: Parameters<typeof load>) =>
      (await load(...sources)).value('sasl.enabled.mechanisms')
    const kafka = { KAFKA_LISTENERS: 'SASL_PLAINTEXT://:9092' }
    const jaas = {
      '/opt/bitnami/kafka/conf/kafka_jaas.conf': 'KafkaServer { PlainLoginModule required user_a="a"; };',
    }
    expect(await mechanismsOf({ KAFKA_CFG_LISTENERS: kafka.KAFKA_LISTENERS })).toContain('PLAIN')
    expect(await mechanismsOf(kafka, jaas)).toContain('PLAIN')
    expect(await mechanismsOf(kafka)).not.toContain('PLAIN')
    expect(
      await mechanismsOf({ ...kafka, KAFKA_CFG_SASL_ENABLED_MECHANISMS: 'SCRAM-SHA-512' }, jaas),
    ).toEqual(['SCRAM-SHA-512'])
  })
})

describe('a JAAS file', () => {
  const section = (name: string, users: string) =>
    `${name} { org.apache.kafka.common.security.plain.PlainLoginModule required ${users}; };\n`
  const env = {
    KAFKA_LISTENERS: 'A://:1,B://:2,C://:3',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'A:SASL_PLAINTEXT,B:SASL_PLAINTEXT,C:SASL_PLAINTEXT',
    KAFKA_SASL_ENABLED_MECHANISMS: 'PLAIN',
    KAFKA_OPTS: '-Xmx1g -Djava.security.auth.login.config=/etc/jaas.conf -Dother=1',
  }
  const usersOf = (config: Config, listener: string) =>
    Object.fromEntries(jaasUsers(config.valueFor(listener, 'sasl.jaas.config', 'PLAIN') ?? ''))

  test('has the users of a listener in its own section, or else in KafkaServer', async () => {
    const file =
      section('KafkaServer', String.raw`user_alice="a\"\\"`) +
      section('b.KafkaServer', 'user_bob="b"') +
      section('Client', 'user_zookeeper="z"')
    const direct = {
      KAFKA_LISTENER_NAME_C_PLAIN_SASL_JAAS_CONFIG: 'PlainLoginModule required user_carol="c";',
    }
    const config = await load({ ...env, ...direct }, { '/etc/jaas.conf': file })
    expect(['A', 'B', 'C'].map(name => usersOf(config, name))).toEqual([
      { alice: 'a"\\' },
      { bob: 'b' },
      { carol: 'c' },
    ])
  })

  test.each([
    ['-Djava.security.auth.login.config==/etc/jaas.conf', '/etc/jaas.conf'],
    ['-Djava.security.auth.login.config="file:///etc/jaas.conf"', '/etc/jaas.conf'],
    ['', '/opt/bitnami/kafka/config/kafka_jaas.conf'],
    ['', '/opt/bitnami/kafka/conf/kafka_jaas.conf'],
  ])('is found with KAFKA_OPTS=%s at %s', async (KAFKA_OPTS, path) => {
    const config = await load({ ...env, KAFKA_OPTS }, { [path]: section('KafkaServer', 'user_alice="a"') })
    expect(usersOf(config, 'A')).toEqual({ alice: 'a' })
  })

  test.each(['config', 'conf'])("may be missing if Bitnami's image generates it in %s", async folder => {
    const KAFKA_OPTS = `-Djava.security.auth.login.config=/opt/bitnami/kafka/${folder}/kafka_jaas.conf`
    expect(usersOf(await load({ ...env, KAFKA_OPTS }), 'A')).toEqual({})
    const mounted = { '/bitnami/kafka/config/kafka_jaas.conf': section('KafkaServer', 'user_alice="a"') }
    expect(usersOf(await load({ ...env, KAFKA_OPTS }, mounted), 'A')).toEqual({ alice: 'a' })
  })

  test('admits no further user where a variable with a split name was meant to replace it', async () => {
    const split = {
      ...env,
      KAFKA_LISTENERS: 'MY_APPS://:1',
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'MY_APPS:SASL_PLAINTEXT',
      KAFKA_LISTENER_NAME_MY_APPS_PLAIN_SASL_JAAS_CONFIG: 'PlainLoginModule required user_app="x";',
    }
    const loadWith = (users: string) => load(split, { '/etc/jaas.conf': section('KafkaServer', users) })
    await expect(loadWith('user_admin="a"')).rejects.toThrow(
      'did you mean KAFKA_LISTENER_NAME_MY__APPS_PLAIN',
    )
    expect(usersOf(await loadWith('user_app="x"'), 'MY_APPS')).toEqual({ app: 'x' })
  })

  test('stops the start if it is missing or wrong, but only if a listener has PLAIN', async () => {
    await expect(load(env)).rejects.toThrow('/etc/jaas.conf (KAFKA_OPTS) cannot be read (ENOENT)')
    await expect(load(env, { '/etc/jaas.conf': 'KafkaServer;' })).rejects.toThrow(
      '/etc/jaas.conf (KAFKA_OPTS), line 1: expected {',
    )
    await load({ ...env, KAFKA_SASL_ENABLED_MECHANISMS: 'SCRAM-SHA-512' })
    await load({ KAFKA_OPTS: env.KAFKA_OPTS })
  })
})

test('a variable that the file of apply names for a password is no misspelled setting', async () => {
  const files = { '/etc/cluster.yaml': 'users:\n  app: { password: { env: LOGGERHEAD_APP_PASSWORD } }\n' }
  const env = { LOGGERHEAD_APPLY_FILE: '/etc/cluster.yaml', LOGGERHEAD_APP_PASSWORD: 'secret' }
  expect(warningsOf(await load(env, files))).toEqual([])
  const misspelled = load({ ...env, LOGGERHEAD_APP_PASWORD: 'secret' }, files)
  await expect(misspelled).rejects.toThrow('(LOGGERHEAD_APP_PASWORD) is not a setting')
})
