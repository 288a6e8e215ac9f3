/** Defines the settings for logins with tokens: those of an identity provider, and the cluster's own ones. */
import { boolean, int, list, long, password, string } from './setting.ts'

export const tokenSettings = {
  'delegation.token.expiry.check.interval.ms': long(3_600_000, {
    min: 1,
    doc: 'Time between two removals of expired delegation tokens.',
  }),
  'delegation.token.expiry.time.ms': long(86_400_000, {
    min: 1,
    mustAgree: true,
    doc: 'Time after which a delegation token expires, if nobody renews it.',
  }),
  'delegation.token.max.lifetime.ms': long(604_800_000, {
    min: 1,
    mustAgree: true,
    doc: 'Time after which a delegation token ends, even if it was renewed.',
  }),
  'delegation.token.secret.key': password({
    doc: 'Secret from which the passwords of delegation tokens and the secrets of access keys are made. All brokers need the same. Unset: no such tokens.',
  }),
  'sasl.oauthbearer.allow.unverified.audience': boolean(true, {
    kafka: false,
    doc: 'If false, a broker with the keys of an identity provider starts only with sasl.oauthbearer.expected.audience.',
  }),
  'sasl.oauthbearer.allow.unverified.issuer': boolean(true, {
    kafka: false,
    doc: 'If false, a broker with the keys of an identity provider starts only with sasl.oauthbearer.expected.issuer.',
  }),
  'sasl.oauthbearer.clock.skew.seconds': int(30, {
    doc: 'Largest difference between the clocks of the broker and the identity provider.',
  }),
  'sasl.oauthbearer.expected.audience': list('', {
    doc: 'Names of this service. A token must be for one of them. Empty: tokens for any service are accepted.',
  }),
  'sasl.oauthbearer.expected.issuer': string(null, {
    doc: 'The identity provider that must have issued a token. Unset: any whose signature is right.',
  }),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': long(3_600_000, {
    doc: 'Time until the keys of the identity provider are read again.',
  }),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms': long(10_000, {
    doc: 'Longest time until the broker tries again to read the keys of the identity provider.',
  }),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms': long(100, {
    doc: 'Time until the broker tries again to read the keys. It doubles with each failure.',
  }),
  'sasl.oauthbearer.jwks.endpoint.url': string(null, {
    pattern: {
      test: /^(?:https|file):\/\/\S+$|^$/,
      allowed: 'an address that begins with https:// or file://',
    },
    doc: 'Address or file with the keys (JWKS) of the identity provider. OAUTHBEARER checks tokens with them.',
  }),
  'sasl.oauthbearer.scope.claim.name': string('scope', {
    doc: 'Claim of a token with its scopes. A token in which it is malformed is refused.',
  }),
  'sasl.oauthbearer.sub.claim.name': string('sub', {
    doc: 'Claim of a token with the name of the user.',
  }),
} as const
