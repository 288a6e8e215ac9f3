/** Defines Kafka's settings for TLS. Each of them can also be set for a single listener. */
import { PrincipalRules } from '../security/principal-rules.ts'
import { boolean, list, password, type Setting, string } from './setting.ts'

const stores = { oneOf: ['JKS', 'PKCS12', 'PEM'], ignoreCase: true, dynamic: true } as const

/** Kafka's setting is a plain text. Here, a mistake in the rules is found at the start. */
function principalRules(): Setting<string> {
  const { parse, ...rest } = string('DEFAULT', {
    doc: 'How the subject of a client certificate becomes a user name: RULE:PATTERN/NAME/ or DEFAULT, separated by commas.',
  })
  return {
    ...rest,
    allowed: 'rules such as RULE:^CN=(.*?),.*$/$1/L or DEFAULT, separated by commas',
    parse: text => (PrincipalRules.parse(text) ? parse(text) : undefined),
  }
}

export const tlsSettings = {
  'ssl.allow.dn.changes': boolean(false, {
    doc: 'Whether a client may replace a certificate by one with another subject.',
  }),
  'ssl.allow.san.changes': boolean(false, {
    doc: 'Whether a client may replace a certificate by one for other hosts.',
  }),
  'ssl.cipher.suites': list('', {
    dynamic: true,
    doc: 'Allowed ciphers, with the names of Java or of OpenSSL. Empty: all that are safe.',
  }),
  'ssl.client.auth': string('none', {
    oneOf: ['required', 'requested', 'none'],
    dynamic: true,
    doc: 'Whether clients must show a certificate (required), may show one (requested), or are not asked for one.',
  }),
  'ssl.enabled.protocols': list('TLSv1.2,TLSv1.3', {
    oneOf: ['TLSv1.2', 'TLSv1.3'],
    dynamic: true,
    doc: 'Allowed versions of TLS.',
  }),
  'ssl.endpoint.identification.algorithm': string('https', {
    oneOf: ['https', ''],
    dynamic: true,
    doc: 'https: the certificate of another broker must be valid for its host. Empty: it need not.',
  }),
  'ssl.key.password': password({ dynamic: true, doc: 'Password of an encrypted private key.' }),
  'ssl.keystore.certificate.chain': password({
    dynamic: true,
    doc: 'The certificate and those that lead to its authority, as text in the PEM format.',
  }),
  'ssl.keystore.key': password({
    dynamic: true,
    doc: 'The private key as text in the PEM format, for ssl.keystore.certificate.chain.',
  }),
  'ssl.keystore.location': string(null, {
    dynamic: true,
    doc: 'File with the private key and its certificates. A new file is used without a restart.',
  }),
  'ssl.keystore.password': password({ dynamic: true, doc: 'Password of ssl.keystore.location.' }),
  'ssl.keystore.type': string('JKS', {
    ...stores,
    doc: 'Format of ssl.keystore.location. With JKS, the broker reads all three formats. With PKCS12, it also reads JKS, as Java does.',
  }),
  'ssl.principal.mapping.rules': principalRules(),
  'ssl.protocol': string('TLSv1.3', {
    oneOf: ['TLS', 'TLSv1.2', 'TLSv1.3'],
    dynamic: true,
    doc: 'Newest allowed version of TLS.',
  }),
  'ssl.truststore.certificates': password({
    dynamic: true,
    doc: 'Certificates of the authorities that issue client certificates, as text in the PEM format.',
  }),
  'ssl.truststore.location': string(null, {
    dynamic: true,
    doc: 'File with the certificates of the authorities that issue client certificates.',
  }),
  'ssl.truststore.password': password({ dynamic: true, doc: 'Password of ssl.truststore.location.' }),
  'ssl.truststore.type': string('JKS', {
    ...stores,
    doc: 'Format of ssl.truststore.location, as for ssl.keystore.type.',
  }),
} as const
