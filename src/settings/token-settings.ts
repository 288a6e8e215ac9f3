/** Defines the settings for logins with tokens: those of an identity provider, and the cluster's own ones. */
import { boolean, int, list, long, password, string } from './setting.ts'

export const tokenSettings = {
  'delegation.token.expiry.check.interval.ms': long(3_600_000, {
    min: 1,
    doc: 'Interval between removals of expired delegation tokens.',
  }),
  'delegation.token.expiry.time.ms': long(86_400_000, {
    min: 1,
    mustAgree: true,
    doc: 'Time after which a delegation token expires unless it is renewed.',
  }),
  'delegation.token.max.lifetime.ms': long(604_800_000, {
    min: 1,
    mustAgree: true,
    doc: 'Maximum lifetime of a delegation token, including renewals.',
  }),
  'delegation.token.secret.key': password({
    doc:
      'Secret from which delegation token passwords and access key secrets are derived. It must be the ' +
      'same on all brokers. If unset, these tokens are disabled.',
  }),
  'sasl.oauthbearer.allow.unverified.audience': boolean(false, {
    doc:
      'Whether the broker may start without sasl.oauthbearer.expected.audience. It then accepts tokens ' +
      'that were issued for other services.',
  }),
  'sasl.oauthbearer.allow.unverified.issuer': boolean(false, {
    doc:
      'Whether the broker may start without sasl.oauthbearer.expected.issuer. It then accepts any token ' +
      'with a valid signature, whatever its issuer.',
  }),
  'sasl.oauthbearer.clock.skew.seconds': int(30, {
    doc: 'Maximum tolerated clock difference between the broker and the identity provider.',
  }),
  'sasl.oauthbearer.expected.audience': list('', {
    doc: 'Accepted audiences. A token must be intended for one of them. Required for signed tokens.',
  }),
  'sasl.oauthbearer.expected.issuer': string(null, {
    doc: 'Issuer that a token must name. Required for signed tokens.',
  }),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': long(3_600_000, {
    doc: "Interval between reloads of the identity provider's keys.",
  }),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms': long(10_000, {
    doc: "Maximum delay between attempts to load the identity provider's keys.",
  }),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms': long(100, {
    doc: "Initial delay between attempts to load the identity provider's keys. It doubles with each failure.",
  }),
  'sasl.oauthbearer.jwks.endpoint.url': string(null, {
    pattern: {
      test: /^(?:https|file):\/\/\S+$|^$/,
      allowed: 'an https:// or file:// URL',
    },
    doc:
      "URL of the identity provider's key set (JWKS), which OAUTHBEARER uses to verify tokens. It can " +
      'also point to a file.',
  }),
  'sasl.oauthbearer.scope.claim.name': string('scope', {
    doc: 'Claim that contains the scopes of a token. Tokens in which it is malformed are rejected.',
  }),
  'sasl.oauthbearer.sub.claim.name': string('sub', {
    doc: 'Claim that contains the user name.',
  }),
} as const
