/** Defines Kafka's settings for TLS. Each of them can also be set for a single listener. */
import { PrincipalRules } from '../security/principal-rules.ts'
import { boolean, list, password, type Setting, string } from './setting.ts'

const stores = { oneOf: ['JKS', 'PKCS12', 'PEM'], ignoreCase: true, dynamic: true } as const

/** Kafka's setting is a plain text. Here, a mistake in the rules is found at the start. */
function principalRules(): Setting<string> {
  const { parse, ...rest } = string('DEFAULT', {
    doc:
      'Rules that map the subject of a client certificate to a user name: a comma-separated list of ' +
      'RULE:PATTERN/NAME/ or DEFAULT.',
  })
  return {
    ...rest,
    allowed: 'rules such as RULE:^CN=(.*?),.*$/$1/L or DEFAULT, separated by commas',
    parse: text => (PrincipalRules.parse(text) ? parse(text) : undefined),
  }
}

export const tlsSettings = {
  'ssl.allow.dn.changes': boolean(false, {
    doc:
      'Whether a configuration change at runtime may replace a certificate with one that has a different ' +
      'subject.',
  }),
  'ssl.allow.san.changes': boolean(false, {
    doc: 'Whether a configuration change at runtime may replace a certificate with one for different hosts.',
  }),
  'ssl.cipher.suites': list('', {
    dynamic: true,
    doc: 'Allowed cipher suites, by their Java or OpenSSL names. If empty, all secure suites are allowed.',
  }),
  'ssl.client.auth': string('none', {
    oneOf: ['required', 'requested', 'none'],
    dynamic: true,
    doc:
      'Whether a client certificate is mandatory (required), optional (requested) or not asked for ' +
      '(none).',
  }),
  'ssl.enabled.protocols': list('TLSv1.2,TLSv1.3', {
    oneOf: ['TLSv1.2', 'TLSv1.3'],
    dynamic: true,
    doc: 'Allowed TLS versions.',
  }),
  'ssl.endpoint.identification.algorithm': string('https', {
    oneOf: ['https', ''],
    dynamic: true,
    doc:
      'With https, the certificate of another broker must match its host name. An empty value disables ' +
      'this check.',
  }),
  'ssl.key.password': password({ dynamic: true, doc: 'Password for an encrypted private key.' }),
  'ssl.keystore.certificate.chain': password({
    dynamic: true,
    doc: "The broker's certificate followed by its intermediate certificates, as PEM text.",
  }),
  'ssl.keystore.key': password({
    dynamic: true,
    doc: 'Private key for ssl.keystore.certificate.chain, as PEM text.',
  }),
  'ssl.keystore.location': string(null, {
    dynamic: true,
    doc:
      'File that contains the private key and its certificates. A replaced file is picked up without a ' +
      'restart.',
  }),
  'ssl.keystore.password': password({ dynamic: true, doc: 'Password for ssl.keystore.location.' }),
  'ssl.keystore.type': string('JKS', {
    ...stores,
    doc: 'Format of ssl.keystore.location. With JKS, the broker reads all three formats. With PKCS12, it also reads JKS, as Java does.',
  }),
  'ssl.principal.mapping.rules': principalRules(),
  'ssl.protocol': string('TLSv1.3', {
    oneOf: ['TLS', 'TLSv1.2', 'TLSv1.3'],
    dynamic: true,
    doc: 'Highest allowed TLS version.',
  }),
  'ssl.truststore.certificates': password({
    dynamic: true,
    doc: 'CA certificates used to verify client certificates, as PEM text.',
  }),
  'ssl.truststore.location': string(null, {
    dynamic: true,
    doc: 'File with the CA certificates used to verify client certificates.',
  }),
  'ssl.truststore.password': password({ dynamic: true, doc: 'Password for ssl.truststore.location.' }),
  'ssl.truststore.type': string('JKS', {
    ...stores,
    doc: 'Format of ssl.truststore.location, as for ssl.keystore.type.',
  }),
} as const
