/** Defines the settings for certificates that renew themselves. `certificate-sources` applies them. */
import { boolean, int, list, long, password, string } from '../setting.ts'

/** Let's Encrypt allows no more names in the certificates of its newer profiles. */
export const ACME_NAMES_MAX = 25

/** Settings for all but the first broker of a machine. That one answers the challenges for them. */
export const NO_CHALLENGE_PORT = { 'loggerhead.acme.http.port': -1, 'loggerhead.acme.tls.port': -1 }

const host = {
  test: /^(?:\*\.)?[\w.:-]{1,253}$/,
  allowed: 'host names or addresses without a port, in ASCII (Punycode)',
}
const port = { min: 0, max: 65_535, or: -1 }

export const certificateSettings = {
  'loggerhead.acme.ca.file': string(null, {
    doc: "File with the CA certificates used to verify the ACME server. If unset, the system's are used.",
  }),
  'loggerhead.acme.challenge': string('http-01', {
    oneOf: ['http-01', 'tls-alpn-01', 'dns-01'],
    ignoreCase: true,
    doc: 'How the cluster proves that it controls its names: on port 80, on port 443, or with a DNS record.',
  }),
  'loggerhead.acme.directory.url': string('https://acme-v02.api.letsencrypt.org/directory', {
    pattern: {
      test: /^https:\/\/(?:[\w.-]+|\[[\w:]+\])(?::\d+)?(?:\/\S*)?$/,
      allowed: 'an https:// URL',
    },
    doc: 'Directory URL of the ACME server.',
  }),
  'loggerhead.acme.dns.command': string(null, {
    doc:
      'Program that updates the DNS zone for dns-01. It is run without a shell, as COMMAND ' +
      'present|cleanup NAME VALUE.',
  }),
  'loggerhead.acme.dns.servers': list('', {
    pattern: {
      test: /^(?:[\w.-]+|\[[\da-fA-F:.]+\])(?::[1-9]\d{0,4})?$/,
      allowed: 'HOST or HOST:PORT, with an IPv6 address in brackets',
    },
    doc:
      'Name servers, as HOST or HOST:PORT, that must return the challenge record before the CA is asked ' +
      "to validate it. If empty, the zone's name servers are used.",
  }),
  'loggerhead.acme.eab.hmac.key': password({
    doc: 'Base64-encoded key for external account binding, if the CA requires one.',
  }),
  'loggerhead.acme.eab.key.id': string(null, { doc: 'Key id for external account binding.' }),
  'loggerhead.acme.email': string(null, {
    doc: 'Contact email address given to the CA when a new account is created.',
  }),
  'loggerhead.acme.http.port': int(80, {
    ...port,
    doc: 'Port that serves only http-01 challenges, or -1 for none. The CA connects to port 80 of each name.',
  }),
  'loggerhead.acme.names': list('', {
    pattern: host,
    doc:
      'Names to include in the ACME certificate. Wildcards require dns-01. If empty, the advertised ' +
      'hosts of all brokers are used.',
  }),
  'loggerhead.acme.profile': string(null, {
    doc: 'Certificate profile to request, such as shortlived. If unset, the CA uses its default.',
  }),
  'loggerhead.acme.retry.ms': long(60_000, {
    min: 100,
    internal: true,
    doc:
      'Delay before ordering a certificate after a broker joins or an order fails. It doubles with each ' +
      'failure, up to six hours.',
  }),
  'loggerhead.acme.terms.accepted': boolean(false, {
    doc: "Whether you accept the CA's terms of service. Must be true to use ACME.",
  }),
  'loggerhead.acme.tls.port': int(443, {
    ...port,
    doc:
      'Port that serves only tls-alpn-01 challenges, unless another TLS listener uses it, or -1 for ' +
      'none. The CA connects to port 443.',
  }),
  'loggerhead.certificates.source': string('file', {
    oneOf: ['file', 'acme', 'cluster'],
    doc:
      'Where a TLS listener gets its certificate: from ssl.keystore.*, through ACME, or from the ' +
      'cluster’s own CA.',
  }),
  'loggerhead.certificates.names': list('', {
    pattern: host,
    doc:
      'Additional names for the certificate that the cluster’s CA issues to this broker, such as the ' +
      'name of a load balancer.',
  }),
  'loggerhead.certificates.passphrase': password({
    doc:
      'Passphrase that encrypts the private keys stored in the metadata. Required for ACME. If unset, ' +
      'loggerhead.cluster.secret is used.',
  }),
  'loggerhead.certificates.passphrase.lost': string(null, {
    doc:
      'Id of a passphrase that has been lost. The cluster discards the keys encrypted with it and ' +
      'obtains new certificates.',
  }),
  'loggerhead.certificates.passphrase.old': password({
    doc:
      'Previous passphrase or cluster secret, during a rotation. The controller re-encrypts its keys ' +
      'with the new one.',
  }),
}
