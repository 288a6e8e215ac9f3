/**
 * Starts a broker with a listener for each way to connect. Apache Kafka and Loggerhead get the same settings,
 * as an administrator would write them for Apache Kafka.
 *
 * `PLAINTEXT` is for the suites themselves: clients without a login are super users. The user `alice` is one
 * too, and exists for every mechanism. All other users need access rules.
 */
import { pbkdf2Sync, randomBytes, randomUUID } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { AlterUserScramCredentials } from '../../src/protocol/messages/alter-user-scram-credentials.ts'
import { type BrokerKind, type BrokerProcess, startBroker } from '../../test/support/harness/broker.ts'
import { freePort } from '../../test/support/harness/process.ts'
import { Caller } from '../support/answers.ts'
import { warmUp } from '../support/warm-up.ts'
import { Authority, type Certificate, TokenIssuer, tokenAudience, tokenIssuer } from './authority.ts'

/** The listeners and their protocols. */
const protocols = {
  SSL: 'SSL',
  /** A listener that requires a certificate from its clients. */
  MUTUAL: 'SSL',
  /** A listener whose certificate is for another host. */
  ELSEWHERE: 'SSL',
  SASL_PLAINTEXT: 'SASL_PLAINTEXT',
  SASL_SSL: 'SASL_SSL',
} as const
export type ListenerName = keyof typeof protocols
const listenerNames = Object.keys(protocols) as ListenerName[]

export const scramMechanisms = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const

/** The files and secrets that all secured brokers of a run share. */
export interface Realm {
  readonly folder: string
  readonly authority: Authority
  /** An authority that no broker trusts. */
  readonly stranger: Authority
  readonly server: Certificate
  readonly elsewhere: Certificate
  /** The certificate of the user `alice`. */
  readonly client: Certificate
  readonly tokens: TokenIssuer
  /** The passwords of the users. `alice` has the same one for SCRAM. */
  readonly passwords: Readonly<Record<string, string>>
  /** The password of those who have forgotten theirs. */
  readonly mistypedPassword: string
  readonly clusterSecret: string
}

/** Makes all files and secrets. `users` can log in besides `alice`. */
export async function createRealm(users: readonly string[] = []): Promise<Realm> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-security-'))
  const authority = await Authority.create(folder, 'authority')
  const password = () => `secret-${randomUUID()}`
  const tokens = new TokenIssuer()
  await writeFile(join(folder, 'keys.json'), tokens.keySet)
  const hosts = ['DNS:localhost', 'IP:127.0.0.1']
  const [stranger, server, elsewhere, client] = await Promise.all([
    Authority.create(folder, 'stranger'),
    authority.issue('server', '/CN=server', hosts),
    authority.issue('elsewhere', '/CN=elsewhere', ['DNS:elsewhere.example']),
    authority.issue('client', '/O=Loggerhead/OU=Compat/CN=alice'),
  ])
  const passwords = Object.fromEntries(['alice', ...users].map(user => [user, password()]))
  const files = { authority, stranger, server, elsewhere, client }
  return { folder, ...files, tokens, passwords, mistypedPassword: password(), clusterSecret: password() }
}

export const removeRealm = ({ folder }: Realm) => rm(folder, { recursive: true, force: true })

export interface ScramSecret {
  digest: 'sha256' | 'sha512'
  saltedPassword: Buffer
}

export interface SecuredBroker extends BrokerProcess {
  /** The port of the HTTP interface. Only Loggerhead has one. */
  readonly httpPort: number
  /** The secrets that the broker received in place of the password of `alice`. */
  readonly scramSecrets: readonly ScramSecret[]
  /** Returns the address of a listener, as `host:port`. */
  address(listener: ListenerName): string
}

export async function startSecuredBroker(
  kind: BrokerKind,
  realm: Realm,
  settings: Record<string, string> = {},
): Promise<SecuredBroker> {
  const ports = new Map<ListenerName, number>()
  for (const name of listenerNames) ports.set(name, await freePort())
  const httpPort = await freePort()
  const address = (name: ListenerName) => `127.0.0.1:${ports.get(name)}`
  const broker = await startBroker(kind, {
    listeners: listenerNames.map(name => `${name}://${address(name)}`),
    settings: {
      ...settingsOf(realm),
      ...(kind === 'loggerhead' && {
        'loggerhead.http.port': String(httpPort),
        'loggerhead.cluster.secret': realm.clusterSecret,
        // `clients.test.ts` looks for secrets in the log.
        'loggerhead.log.level': 'trace',
      }),
      ...settings,
    },
    // Apache Kafka reads keys for tokens only from places that a property of Java allows.
    env: { JDK_JAVA_OPTIONS: `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${keysUrl(realm)}` },
  })
  const prepare = async () => {
    await warmUp(broker)
    return createScramUser(broker, realm)
  }
  const scramSecrets = await prepare().catch(async error => {
    await broker.remove()
    throw error
  })
  return Object.assign(broker, { httpPort, scramSecrets, address })
}

const keysUrl = ({ folder }: Realm) => pathToFileURL(join(folder, 'keys.json')).href

function settingsOf(realm: Realm): Record<string, string> {
  const map = Object.entries({ ...protocols, PLAINTEXT: 'PLAINTEXT', CONTROLLER: 'PLAINTEXT' })
  const settings: Record<string, string> = {
    'listener.security.protocol.map': map.map(([name, protocol]) => `${name}:${protocol}`).join(','),
    'inter.broker.listener.name': 'PLAINTEXT',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': realm.server.both,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': realm.authority.certificate,
    'ssl.principal.mapping.rules': 'RULE:^CN=([^,]+),.*$/$1/,DEFAULT',
    'listener.name.mutual.ssl.client.auth': 'required',
    'listener.name.elsewhere.ssl.keystore.type': 'PEM',
    'listener.name.elsewhere.ssl.keystore.location': realm.elsewhere.both,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS;User:alice',
    'sasl.enabled.mechanisms': ['PLAIN', ...scramMechanisms, 'OAUTHBEARER'].join(','),
    'sasl.oauthbearer.jwks.endpoint.url': keysUrl(realm),
    'sasl.oauthbearer.expected.issuer': tokenIssuer,
    'sasl.oauthbearer.expected.audience': tokenAudience,
  }
  const module = (name: string, options = '') =>
    `org.apache.kafka.common.security.${name} required${options};`
  const passwords = Object.entries(realm.passwords).map(([user, password]) => ` user_${user}="${password}"`)
  for (const listener of ['sasl_plaintext', 'sasl_ssl']) {
    const login = (mechanism: string, setting: string) =>
      `listener.name.${listener}.${mechanism}.sasl.${setting}`
    settings[login('plain', 'jaas.config')] = module('plain.PlainLoginModule', passwords.join(''))
    for (const mechanism of scramMechanisms)
      settings[login(mechanism.toLowerCase(), 'jaas.config')] = module('scram.ScramLoginModule')
    settings[login('oauthbearer', 'jaas.config')] = module('oauthbearer.OAuthBearerLoginModule')
    settings[login('oauthbearer', 'server.callback.handler.class')] =
      'org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler'
  }
  return settings
}

/** Creates `alice` for both forms of SCRAM. Returns what the requests contained. */
async function createScramUser(broker: BrokerProcess, { passwords }: Realm): Promise<ScramSecret[]> {
  const secrets: ScramSecret[] = []
  const caller = new Caller(broker)
  // Apache Kafka accepts only one mechanism for each user and request.
  for (const [index, digest] of (['sha256', 'sha512'] as const).entries()) {
    const [salt, iterations] = [randomBytes(16), 4096]
    const saltedPassword = pbkdf2Sync(passwords.alice!, salt, iterations, index === 0 ? 32 : 64, digest)
    secrets.push({ digest, saltedPassword })
    const user = { name: 'alice', mechanism: index + 1, iterations, salt, saltedPassword }
    const answer = await caller.ask(AlterUserScramCredentials, 0, { deletions: [], upsertions: [user] })
    const [result] = (answer?.results ?? []) as { errorCode: number; errorMessage: string }[]
    if (result?.errorCode !== 0)
      throw new Error(`cannot create a user: ${result?.errorMessage ?? 'no answer'}`)
  }
  await caller.close()
  return secrets
}
