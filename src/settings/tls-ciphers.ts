/** Translates the names of ciphers from those of Java, which Kafka uses, to those of OpenSSL. */

/**
 * Returns the names as OpenSSL spells them, or undefined for an empty list. The names of TLS 1.3 are the same
 * in both, and a name of OpenSSL stays as it is.
 */
export function opensslCiphers(names: readonly string[]): readonly string[] | undefined {
  return names.length === 0 ? undefined : names.map(opensslName)
}

function opensslName(name: string): string {
  const [, keys, cipher] = /^TLS_(\w+)_WITH_(\w+)$/.exec(name) ?? []
  if (keys === undefined || cipher === undefined) return name
  const exchange = keys === 'RSA' ? '' : `${keys.replace('_', '-')}-`
  const rest = cipher
    .replace(/^AES_(\d+)_/, 'AES$1_')
    .replace(/_CBC_/, '_')
    .replace(/^(CHACHA20_POLY1305)_SHA256$/, '$1')
  return exchange + rest.replaceAll('_', '-')
}
