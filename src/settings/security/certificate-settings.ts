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
    doc: 'File with the certificates by which the ACME server is trusted. Unset: those of the machine.',
  }),
  'loggerhead.acme.challenge': string('http-01', {
    oneOf: ['http-01', 'tls-alpn-01', 'dns-01'],
    ignoreCase: true,
    doc: 'How the cluster proves its names: on port 80, on port 443, or by a record in DNS.',
  }),
  'loggerhead.acme.directory.url': string('https://acme-v02.api.letsencrypt.org/directory', {
    pattern: {
      test: /^https:\/\/(?:[\w.-]+|\[[\w:]+\])(?::\d+)?(?:\/\S*)?$/,
      allowed: 'a URL that begins with https://',
    },
    doc: 'URL of the directory of the ACME server.',
  }),
  'loggerhead.acme.dns.command': string(null, {
    doc: 'Program that changes the zone for dns-01. It runs without a shell, as COMMAND present|cleanup NAME VALUE.',
  }),
  'loggerhead.acme.dns.servers': list('', {
    pattern: {
      test: /^(?:[\w.-]+|\[[\da-fA-F:.]+\])(?::[1-9]\d{0,4})?$/,
      allowed: 'HOST or HOST:PORT, with an IPv6 address in brackets',
    },
    doc: 'Name servers that must have a record before the authority looks, as HOST or HOST:PORT. Empty: those of the zone.',
  }),
  'loggerhead.acme.eab.hmac.key': password({
    doc: 'Key of the external account binding, in Base64, if the authority demands one.',
  }),
  'loggerhead.acme.eab.key.id': string(null, { doc: 'Id of the key of the external account binding.' }),
  'loggerhead.acme.email': string(null, {
    doc: 'Address to which the authority may write about a new account.',
  }),
  'loggerhead.acme.http.port': int(80, {
    ...port,
    doc: 'Port that answers http-01 and nothing else. The authority asks port 80 of each name. −1: none.',
  }),
  'loggerhead.acme.names': list('', {
    pattern: host,
    doc: 'Names in the certificate from ACME; a wildcard needs dns-01. Empty: the advertised hosts of all brokers.',
  }),
  'loggerhead.acme.profile': string(null, {
    doc: 'Kind of certificate to ask for, such as shortlived. Unset: the usual one of the authority.',
  }),
  'loggerhead.acme.retry.ms': long(60_000, {
    min: 100,
    internal: true,
    doc: 'Wait after a broker has joined, and after a first failed order. It doubles with each failure, up to six hours.',
  }),
  'loggerhead.acme.terms.accepted': boolean(false, {
    doc: 'Whether you accept the terms of service of the authority. ACME needs true.',
  }),
  'loggerhead.acme.tls.port': int(443, {
    ...port,
    doc: 'Port that answers tls-alpn-01 and nothing else, unless another TLS port has it. The authority asks port 443. −1: none.',
  }),
  'loggerhead.certificates.source': string('file', {
    oneOf: ['file', 'acme', 'cluster'],
    doc: 'Where a listener with TLS gets its certificate: from ssl.keystore.*, by ACME, or from the cluster’s own authority.',
  }),
  'loggerhead.certificates.names': list('', {
    pattern: host,
    doc: 'More names for this broker’s certificate from the cluster’s authority, such as that of a load balancer.',
  }),
  'loggerhead.certificates.passphrase': password({
    doc: 'Encrypts the private keys in the metadata. ACME needs it. Unset: loggerhead.cluster.secret does that.',
  }),
  'loggerhead.certificates.passphrase.lost': string(null, {
    doc: 'Id of a passphrase that is lost. The cluster discards the keys that it has sealed, and gets new certificates.',
  }),
  'loggerhead.certificates.passphrase.old': password({
    doc: 'The passphrase or cluster secret from before a change. The controller seals its keys with the new one.',
  }),
}
