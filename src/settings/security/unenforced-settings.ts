/**
 * Lists the settings with which Kafka or its clients restrict something, and which Loggerhead cannot enforce.
 * They are refused wherever they are set, unless their value asks for nothing but what happens anyway.
 *
 * Settings that only size Kafka's own threads, queues and buffers restrict nobody, and are not listed.
 */
import { findMeantSetting } from '../listener-settings.ts'

interface Restriction {
  /** Returns whether a value asks for no more than Loggerhead does. `textOf` reads the other settings. */
  readonly isMet: (text: string, textOf: (name: string) => string | null) => boolean
  /** Why other values are refused, and what to do instead. */
  readonly remedy: string
}

const SECURITY = 'org.apache.kafka.common.security'

const oneOf = (remedy: string, ...values: string[]): Restriction => ({
  isMet: text => values.includes(text),
  remedy,
})

/** Defines a plugin. Loggerhead behaves like the classes of Kafka that are given. */
const plugin = (instead: string, ...classes: string[]) =>
  oneOf(`Loggerhead does not run Java classes; ${instead}`, ...classes.map(name => `${SECURITY}.${name}`))

/** Defines a limit that may be so high that it is none. */
const limit = (remedy: string): Restriction => ({ isMet: text => Number(text) >= 2 ** 63, remedy })

const OWN_TLS = 'TLS always uses OpenSSL'
const USE_QUOTAS = 'set quotas with loggerhead quota set'

/** Brokers and clients both have these. */
const OF_TLS = {
  'security.providers': plugin(OWN_TLS),
  'ssl.engine.factory.class': plugin(
    OWN_TLS,
    'ssl.DefaultSslEngineFactory',
    'ssl.CommonNameLoggingSslEngineFactory',
  ),
  'ssl.provider': oneOf(OWN_TLS, 'SunJSSE'),
  'ssl.keymanager.algorithm': oneOf(OWN_TLS, 'SunX509', 'NewSunX509', 'PKIX'),
  'ssl.trustmanager.algorithm': oneOf(OWN_TLS, 'PKIX', 'SunPKIX', 'SunX509', 'X509', 'X.509'),
}

const OF_BROKERS = new Map<string, Restriction>(
  Object.entries({
    ...OF_TLS,
    'alter.config.policy.class.name': plugin('restrict ALTER_CONFIGS with ACLs'),
    'create.topic.policy.class.name': plugin('restrict CREATE with ACLs'),
    'client.quota.callback.class': plugin(USE_QUOTAS),
    'principal.builder.class': plugin(
      'name users with ssl.principal.mapping.rules or sasl.oauthbearer.sub.claim.name',
      'authenticator.DefaultKafkaPrincipalBuilder',
    ),
    'sasl.server.callback.handler.class': plugin(
      'define users in the cluster or in sasl.jaas.config, or set sasl.oauthbearer.jwks.endpoint.url',
      'plain.internals.PlainServerCallbackHandler',
      'scram.internals.ScramServerCallbackHandler',
      'oauthbearer.OAuthBearerValidatorCallbackHandler',
      'oauthbearer.secured.OAuthBearerValidatorCallbackHandler',
      'oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler',
    ),
    'sasl.oauthbearer.jwt.validator.class': plugin(
      'tokens are checked for their signature, times, issuer and audience',
      'oauthbearer.DefaultJwtValidator',
      'oauthbearer.BrokerJwtValidator',
    ),
    'queued.max.request.bytes': {
      isMet: (text, textOf) =>
        Number(text) <= 0 || Number(text) >= Number(textOf('loggerhead.requests.memory.bytes')),
      remedy: 'set loggerhead.requests.memory.bytes instead',
    },
    // The setting for all listeners is enforced, and so it is never above itself.
    'sasl.server.max.receive.size': {
      isMet: (text, textOf) => Number(text) >= Number(textOf('sasl.server.max.receive.size')),
      remedy: 'this limit is the same for all listeners; set it without the prefix',
    },
    'log.cleaner.threads': {
      isMet: text => Number(text) > 0,
      remedy: 'to stop compaction, change the cleanup.policy of the topics',
    },
    'log.cleaner.io.max.bytes.per.second': limit('compaction has no rate limit'),
    'replica.alter.log.dirs.io.max.bytes.per.second': limit('moves between directories have no rate limit'),
    // Only older versions of Kafka have these.
    'log.message.timestamp.difference.max.ms': limit(
      'set log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms instead',
    ),
    'quota.consumer.default': limit(USE_QUOTAS),
    'quota.producer.default': limit(USE_QUOTAS),
  } satisfies Record<string, Restriction>),
)

const OF_CLIENTS = new Map<string, Restriction>(
  Object.entries({
    ...OF_TLS,
    // These are librdkafka's.
    'ssl.crl.location': oneOf('revocation lists are not supported'),
    'ssl.curves.list': oneOf("the curves are OpenSSL's defaults"),
    'ssl.sigalgs.list': oneOf("the signature algorithms are OpenSSL's defaults"),
    'ssl.providers': oneOf("only OpenSSL's default provider is used", 'default'),
  }),
)

/** The system properties in KAFKA_OPTS that restrict TLS. */
const OF_JAVA = new Map<string, Restriction>([
  [
    'com.sun.net.ssl.checkRevocation',
    oneOf('revocation is not checked; use short-lived certificates', 'false'),
  ],
  ['jdk.tls.server.cipherSuites', oneOf('set ssl.cipher.suites instead')],
  ['jdk.tls.namedGroups', oneOf("the groups are OpenSSL's defaults")],
  ['jdk.tls.server.SignatureSchemes', oneOf("the signature algorithms are OpenSSL's defaults")],
])

/** Returns why a broker refuses a setting, or undefined if it does not. The name may have prefixes. */
export function validateBrokerRestriction(
  name: string,
  text: string,
  textOf: (name: string) => string | null,
): string | undefined {
  return validate(OF_BROKERS.get(findMeantSetting(name)?.name ?? name), text, textOf)
}

/** Returns why a command refuses a setting in client properties, or undefined if it does not. */
export function validateClientRestriction(name: string, text: string): string | undefined {
  return validate(OF_CLIENTS.get(name), text)
}

/** Returns why a broker with TLS refuses a system property of Java, or undefined if it does not. */
export function validateJavaRestriction(name: string, text: string): string | undefined {
  return validate(OF_JAVA.get(name), text)
}

function validate(
  restriction: Restriction | undefined,
  text: string,
  textOf = (_name: string): string | null => null,
): string | undefined {
  const value = text.trim()
  if (!restriction || value === '' || restriction.isMet(value, textOf)) return undefined
  return `cannot be enforced, so remove it: ${restriction.remedy}`
}
