/** Tests which unknown settings stop the start, with the settings of all services. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { allSettings } from '../../src/services/catalogue.ts'
import { variableOf } from '../../src/settings/environment.ts'
import { ConfigError, type ConfigSources, loadConfig } from '../../src/settings/load.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { listFiles, root } from '../support/harness/source-files.ts'

const SECRET = 'hunter2'

function problemsOf(sources: ConfigSources): string {
  try {
    loadConfig({ ...sources, table: allSettings() })
    return ''
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    expect(error.message).not.toContain(SECRET)
    return error.message
  }
}

const ofFile = (text: string) => problemsOf({ files: [{ path: 'server.properties', text }] })

test('a misspelled key of S3 stops the start', () => {
  expect(problemsOf({ env: { LOGGERHEAD_S3_ENABLE: 'true', LOGGERHEAD_S3_SECRET_KEY: SECRET } })).toBe(
    'loggerhead.s3.secret.key (LOGGERHEAD_S3_SECRET_KEY) is not a setting, did you mean LOGGERHEAD_S3_SECRET_ACCESS_KEY?',
  )
})

test.each([
  ['SSL_CLIENT_AUTH', 'required', 'none'],
  ['SASL_ENABLED_MECHANISMS', 'SCRAM-SHA-512', 'SCRAM-SHA-256'],
  ['SSL_ENABLED_PROTOCOLS', 'TLSv1.3', 'TLSv1.2'],
  ['CONNECTIONS_MAX_REAUTH_MS', '60000', '0'],
])(
  '%s for a listener whose underscore is not doubled stops the start, if it differs',
  (name, own, general) => {
    const envWith = (text: string) => ({
      KAFKA_LISTENERS: 'MY_APPS://:9092',
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'MY_APPS:SASL_PLAINTEXT',
      [`KAFKA_${name}`]: general,
      [`KAFKA_LISTENER_NAME_MY_APPS_${name}`]: text,
    })
    expect(problemsOf({ env: envWith(own) })).toContain(`did you mean KAFKA_LISTENER_NAME_MY__APPS_${name}?`)
    expect(problemsOf({ env: envWith(general) })).toBe('')
  },
)

test.each([
  ['EXT_APPS_SSL_CLIENT_AUTH', 'required', 'EXT___APPS_SSL_CLIENT_AUTH'],
  ['EXT__APPS_SSL_CLIENT_AUTH', 'required', 'EXT___APPS_SSL_CLIENT_AUTH'],
  ['EXT_APPS_PLAIN_CONNECTIONS_MAX_REAUTH_MS', '1000', 'EXT___APPS_PLAIN_CONNECTIONS_MAX_REAUTH_MS'],
  ['EXT_APPS_SASL_OAUTHBEARER_EXPECTED_AUDIENCE', 'a', 'EXT___APPS_SASL_OAUTHBEARER_EXPECTED_AUDIENCE'],
])('%s for a listener with a hyphen stops the start', (typed, text, meant) => {
  const env = {
    KAFKA_LISTENERS: 'EXT-APPS://:9092',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'EXT-APPS:SASL_PLAINTEXT',
    [`KAFKA_LISTENER_NAME_${typed}`]: text,
  }
  expect(problemsOf({ env })).toContain(`did you mean KAFKA_LISTENER_NAME_${meant}?`)
})

test.each([
  ['SSL_ENDPOINT_IDENTIFICATION_ALGORITHM', ''],
  ['SSL_PROTOCOL', 'TLSv1.2'],
  ['SASL_ENABLED_MECHANISMS', 'SCRAM-SHA-512,PLAIN,SCRAM-SHA-256'],
])('%s=%s under a split name stops nothing, because it keeps no client out', (name, text) => {
  const listener = { KAFKA_LISTENERS: 'SASL_PLAINTEXT://:9092' }
  expect(problemsOf({ env: { ...listener, [`KAFKA_LISTENER_NAME_SASL_PLAINTEXT_${name}`]: text } })).toBe('')
})

test('the general ssl.client.auth does not excuse a split name, because SASL_SSL ignores it', () => {
  const env = {
    KAFKA_LISTENERS: 'SASL_SSL://:9092',
    KAFKA_SSL_CLIENT_AUTH: 'required',
    KAFKA_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH: 'required',
  }
  expect(problemsOf({ env })).toContain('did you mean KAFKA_LISTENER_NAME_SASL__SSL_SSL_CLIENT_AUTH?')
})

test.each([
  ['KAFKA_CONTROLLER_LISTENER_NAME', 'mean KAFKA_CONTROLLER_LISTENER_NAMES'],
  ['LOGGERHEAD_S3_ACCESS_KEY', 'mean LOGGERHEAD_S3_ACCESS_KEY_ID'],
  ['LOGGERHEAD_CLUSTER_SECRETS', 'mean LOGGERHEAD_CLUSTER_SECRET'],
  ['LOGGERHEAD_CLUSTER_SECRET_FIEL', 'is not a setting'],
  ['LOGGERHEAD_CONSOLE_ENABLED', 'mean LOGGERHEAD_CONSOLE_ENABLE'],
  ['LOGGERHEAD_HTPP_PORT', 'mean LOGGERHEAD_HTTP_PORT'],
  ['KAFKA_AUTHORIZATION_CLASS_NAME', 'mean KAFKA_AUTHORIZER_CLASS_NAME'],
  ['KAFKA_ACL_AUTHORIZER_CLASS_NAME', 'mean KAFKA_AUTHORIZER_CLASS_NAME'],
  ['KAFKA_CLIENT_AUTH', 'mean KAFKA_SSL_CLIENT_AUTH'],
  ['LOGGERHEAD_XYZZY', 'loggerhead config --all'],
  ['LOGGERHEAD_SSL_CLIENT_AUTH', 'mean KAFKA_SSL_CLIENT_AUTH'],
  ['LOGGERHEAD_S3_SECRET_ACCESS_KEY_FILE', 'put the value itself into LOGGERHEAD_S3_SECRET_ACCESS_KEY'],
  ['LOGGERHEAD_HTTP_TLS', 'did you mean LOGGERHEAD_HTTP_TLS_ENABLE'],
  ['LOGGERHEAD_CONSOLE_MODE', 'is not a setting'],
  ['LOGERHEAD_S3_SECRET_ACCESS_KEY', 'mean LOGGERHEAD_S3_SECRET_ACCESS_KEY'],
  ['LOGGERHEADCLUSTER_SECRET', 'mean LOGGERHEAD_CLUSTER_SECRET'],
  ['LOGGER_HEAD_USERS', 'mean LOGGERHEAD_USERS'],
  ['loggerhead_cluster_secret', 'mean LOGGERHEAD_CLUSTER_SECRET'],
  ['KAFKA_S3_SECRET_ACCESS_KEY', 'mean LOGGERHEAD_S3_SECRET_ACCESS_KEY'],
  ['KAFKA_SSL_CLIENT_AUHT', 'mean KAFKA_SSL_CLIENT_AUTH'],
  ['KAFKA_CFG_SSL_CLIENT_AUTHENTICATION', 'mean KAFKA_CFG_SSL_CLIENT_AUTH'],
  ['KAFKA_TLS_CLIENT_AUHT', 'mean KAFKA_SSL_CLIENT_AUTH'],
  ['KAFKA_CGF_SSL_CLIENT_AUTH', 'mean KAFKA_SSL_CLIENT_AUTH'],
  ['KAKFA_AUTHORIZER_CLASS_NAME', 'mean KAFKA_AUTHORIZER_CLASS_NAME'],
  ['KAFKA_SSL_KEYSTORE_PASSWORD_FILE', 'put the value itself into KAFKA_SSL_KEYSTORE_PASSWORD'],
  ['KAFKA_LISTENER_NAME_OUT_SSL_CLIENT_AUHT', 'mean KAFKA_LISTENER_NAME_OUT_SSL_CLIENT_AUTH'],
])('the variable %s stops the start', (variable, advice) => {
  const problems = problemsOf({ env: { [variable]: SECRET } })
  expect(problems).toContain(variable)
  expect(problems).toContain(advice)
})

test.each([
  ['authorizer.class', 'authorizer.class.name'],
  ['authoriser.class.name', 'authorizer.class.name'],
  ['allowEveryoneIfNoAclFound', 'allow.everyone.if.no.acl.found'],
  ['loggerheadcluster.secret', 'loggerhead.cluster.secret'],
  ['super.user', 'super.users'],
  ['allow.everyone.if.no.acl', 'allow.everyone.if.no.acl.found'],
  ['ssl.auth.client', 'ssl.client.auth'],
  ['SSL.Client.Auth', 'ssl.client.auth'],
  ['sasl.oauthbearer.audience', 'sasl.oauthbearer.expected.audience'],
  ['listener', 'listeners'],
  ['listener.out.ssl.client.auth', 'listener.name.out.ssl.client.auth'],
  ['listener.name.out.plain.sasl.jass.config', 'listener.name.out.plain.sasl.jaas.config'],
  ['listener.name.out.loggerhead.certificate.source', 'listener.name.out.loggerhead.certificates.source'],
  ['listener.name.plaintxet.sasl.jaas.config', 'listener.name.plaintext.sasl.jaas.config'],
  ['listener.name.PLAINTEXT.sasl.jaas.config', 'listener.name.plaintext.sasl.jaas.config'],
  ['logerhead.users', 'loggerhead.users'],
  ['cluster.secret', 'loggerhead.cluster.secret'],
  ['LOGGERHEAD_CLUSTER_SECRET', 'loggerhead.cluster.secret'],
  ['KAFKA_AUTHORIZER_CLASS_NAME', 'authorizer.class.name'],
])('%s stops the start, in a file and with --set', (name, meant) => {
  expect(ofFile(`${name}=${SECRET}`)).toContain(`${name} (server.properties:1)`)
  expect(problemsOf({ flags: [{ name, text: SECRET, flag: '--set' }] })).toContain(`did you mean ${meant}`)
})

test.each([
  [
    `sasl.jaas.config=Module required user_a="${SECRET}"; \\\nauthorizer.class.name=x`,
    'authorizer.class.name',
  ],
  ['broker.rack=a\\\nssl.client.auth=required', 'ssl.client.auth'],
  [`export LOGGERHEAD_CLUSTER_SECRET=${SECRET}`, 'loggerhead.cluster.secret'],
  ['- ssl.client.auth=required', 'ssl.client.auth'],
])('a security setting inside another value stops the start: %j', (text, name) => {
  expect(ofFile(text)).toContain(`${name} (server.properties:1) has no effect`)
})

test('a demand for certificates stops the start if it misses its listener by an underscore', () => {
  const env = {
    KAFKA_LISTENERS: 'MY_APPS://localhost:9092',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'MY_APPS:PLAINTEXT',
    KAFKA_LISTENER_NAME_MY_APPS_SSL_CLIENT_AUTH: 'required',
  }
  expect(problemsOf({ env })).toContain('did you mean KAFKA_LISTENER_NAME_MY__APPS_SSL_CLIENT_AUTH?')
})

test("MinIO's other variables for a key stop the start if S3 was asked for and has no key", () => {
  const env = { MINIO_ACCESS_KEY: 'a', MINIO_ROOT_PASSWORD_FILE: SECRET }
  expect(problemsOf({ env: { ...env, LOGGERHEAD_S3_ENABLE: 'true' } }).split('\n')).toHaveLength(2)
  expect(problemsOf({ env: { ...env, LOGGERHEAD_DEV: 'true' } })).toBe('')
})

test('a variable of the compose files only gets a warning, with the setting that chooses the port', () => {
  const { notices } = loadConfig({ env: { LOGGERHEAD_S3_PORT: '9001' }, table: allSettings() })
  expect(notices).toEqual([{ level: 'warn', text: expect.stringContaining('reads LOGGERHEAD_S3_LISTENERS') }])
})

test('any dropped letter in a security setting stops the start', () => {
  const names = [
    'authorizer.class.name',
    'ssl.client.auth',
    'super.users',
    'loggerhead.s3.access.key.id',
    'loggerhead.cluster.secret',
  ]
  const typos = names.flatMap(name => Array.from(name, (_, at) => name.slice(0, at) + name.slice(at + 1)))
  expect(typos.filter(name => ofFile(`${name}=x`) === '')).toEqual([])
  expect(typos.filter(name => problemsOf({ env: { [variableOf(name)]: 'x' } }) === '')).toEqual([])
})

test.each(
  Object.entries({
    Kubernetes: `LOGGERHEAD_SERVICE_HOST=10.0.0.1 LOGGERHEAD_SERVICE_PORT=9092 LOGGERHEAD_SERVICE_PORT_SCHEMAS=8081
      LOGGERHEAD_PORT=tcp://10.0.0.1:9092 LOGGERHEAD_S3_PORT=tcp://10.0.0.1:9000 LOGGERHEAD_S3_PORT_9000_TCP_ADDR=10.0.0.1
      LOGGERHEAD_1_PORT_9094_TCP=tcp://10.0.0.1:9094 KAFKA_SERVICE_PORT_X=1 KAFKA_AUTHORIZER_SERVICE_HOST=10.0.0.1
      LOGGERHEADS_SERVICE_HOST=10.0.0.1 LOGGERHEAD_HTTP_PORT=tcp://10.0.0.1:9644`,
    "Docker's links": `LOGGERHEAD_NAME=/app/loggerhead LOGGERHEAD_1_NAME=/app/loggerhead_1 LOGGERHEAD_ENV_NODE_VERSION=26
      LOGGERHEAD_1_ENV_LOGGERHEAD_CLUSTER_SECRET=a KAFKA_ENV_KAFKA_SSL_CLIENT_AUTH=required`,
    "Kafka's images and plugins": `KAFKA_OPTS=-Da=b KAFKA_JMX_PORT=9101 KAFKA_SSL_KEYSTORE_FILENAME=a KAFKA_ENABLE_KRAFT=yes
      KAFKA_ZOOKEEPER_SSL_KEYSTORE_LOCATION=a KAFKA_CONFLUENT_METRICS_REPORTER_SSL_TRUSTSTORE_LOCATION=a
      KAFKA_CONFLUENT_AUTHORIZER_ACCESS_RULE_PROVIDERS=a KAFKA_SSL_ENABLED_MECHANISMS=PLAIN KAFKA_CFG_TLS_TYPE=JKS
      KAFKA_CFG_TLS_CLIENT_AUTH=none KAFKA_SASL_OAUTHBEARER_EXPECTED_SCOPE=a KAFKA_KEYSTORE_PASSWORD=a
      KAFKA_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=a KAFKA_LISTENER_NAME_OLD_SSL_KEYSTORE_FILENAME=a
      KAFKA_LOG_RETENTION_HOUR=1 KAFKA_LOG_LEVEL=info KAFKA_LISTENERS_OUTSIDE=a`,
    applications: `KAFKA_SSL=true KAFKA_SSL_ENABLED=true KAFKA_SASL_ENABLED=true KAFKA_SASL_MECHANISM=PLAIN KAFKA_SSL_KEY=a
      KAFKA_SASL_USERNAME=a KAFKA_SASL_PASSWORD=a KAFKA_SECURITY_PROTOCOL=SSL KAFKA_SSL_CA_LOCATION=a KAFKA_USERS=a
      KAFKA_SSL_KEY_LOCATION=a KAFKA_SSL_CLIENT_CERT=a KAFKA_ADMIN_PASSWORD=a LOGGER_LEVEL=info LOGGERHEAD=a`,
  }),
)('the variables of %s do not stop the start', (_, text) => {
  const env = Object.fromEntries(text.split(/\s+/).map(pair => pair.split(/=(.*)/)))
  expect(problemsOf({ env })).toBe('')
})

test.each([
  'loggerhead',
  'loggerhead-0',
  'loggerhead-s3',
  'loggerhead-http',
  'loggerhead-acme-http',
  'loggerhead-cluster-secret',
  'kafka',
  'kafka-headless',
  'kafka-advertised',
  'kafka-ssl',
  'minio-root',
])("the variables of Kubernetes' service %s change nothing", service => {
  const [host, url] = ['10.0.0.1', 'tcp://10.0.0.1:9000']
  const values = {
    SERVICE_HOST: host,
    SERVICE_PORT: '9000',
    SERVICE_PORT_CLIENT_AUTH: '9000',
    PORT: url,
    PORT_9000_TCP: url,
    PORT_9000_TCP_PROTO: 'tcp',
    PORT_9000_TCP_PORT: '9000',
    PORT_9000_TCP_ADDR: host,
  }
  const prefix = service.toUpperCase().replaceAll('-', '_')
  const links = Object.fromEntries(Object.entries(values).map(([end, value]) => [`${prefix}_${end}`, value]))
  const own = { LOGGERHEAD_CONTAINER: 'true', LOGGERHEAD_S3_ENABLE: 'true', KAFKA_ADVERTISED_HOST_NAME: 'a' }
  const load = (env: NodeJS.ProcessEnv) => loadConfig({ env, table: allSettings() })
  const [linked, alone] = [load({ ...own, ...links }), load(own)]
  expect([linked.given, linked.notices]).toEqual([alone.given, alone.notices])
})

test('no variable that the repository names stops the start', { tags: 'system' }, () => {
  const folders = ['src', 'bin', 'scripts', 'docker', 'systemd', 'docs', 'test', 'compat-tests', 'benchmarks']
  const named = folders
    .flatMap(folder => listFiles(folder))
    // These files have typos, or the names of invented services.
    .filter(path => !/\.(?:png|bin)$|setting-typos|^src\/.*\.test\.ts$|services\.md$/.test(path))
    .flatMap(path => readFileSync(join(root, path), 'latin1').match(/\bLOGGERHEAD_\w*[A-Z\d]\b/g) ?? [])
  const unknown = [...new Set(named)].filter(variable =>
    / is not a setting| has been re/.test(problemsOf({ env: { [variable]: '1' } })),
  )
  // The reference has this one as an example of a typo.
  expect(unknown).toEqual(['LOGGERHEAD_S3_SECRET_KEY'])
})

test('a running broker refuses a name with our prefix that it does not know', () =>
  SimulatedCluster.playOn({ brokers: 1 }, async ({ client }) => {
    const set = (name: string) =>
      alterConfigs(client, { type: 'broker', name: '' }, [{ operation: 'set', name, value: 'off' }])
    expect((await set('loggerhead.balance'))?.message).toContain('did you mean loggerhead.balance.mode')
    expect((await set('loggerhead.balance.mod'))?.message).toContain('did you mean loggerhead.balance.mode')
    expect(await set('plugin.of.kafka')).toBeUndefined()
  }))
