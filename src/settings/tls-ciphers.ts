/** Translates Kafka's settings for TLS versions and ciphers, which have the names of Java, for OpenSSL. */
import { runtimeName } from '../base/runtime.ts'
import type { TlsContext, TlsVersion } from '../base/tls.ts'

export interface TlsRestrictions {
  /** The value of `ssl.enabled.protocols`. An empty list allows all versions. */
  readonly versions: readonly string[]
  /** The value of `ssl.protocol`. */
  readonly newest: string | undefined
  /** The value of `ssl.cipher.suites`. An empty list allows all secure ciphers. */
  readonly ciphers: readonly string[]
}

/** Returns the versions and ciphers for a context, or else why the restrictions cannot be enforced. */
export function translateRestrictions(
  { versions, newest, ciphers: names }: TlsRestrictions,
  runtime = runtimeName(),
): Pick<TlsContext, 'versions' | 'ciphers'> | string {
  const ciphers = opensslCiphers(names)
  // OpenSSL has a list of ciphers for each version, and would use its default for an empty one.
  const hasCipher = (version: TlsVersion) =>
    !ciphers || ciphers.some(name => name.startsWith('TLS_') === (version === 'TLSv1.3'))
  const allowed = (['TLSv1.2', 'TLSv1.3'] as const).filter(
    version =>
      (versions.length === 0 || versions.includes(version)) &&
      (version === 'TLSv1.2' || newest !== 'TLSv1.2') &&
      hasCipher(version),
  )
  if (allowed.length === 0)
    return 'ssl.enabled.protocols, ssl.protocol and ssl.cipher.suites together allow no TLS version'
  // Both runtimes accept the list. Deno then ignores it, and Bun the part for TLS 1.3.
  if (ciphers && (runtime === 'Deno' || (runtime === 'Bun' && allowed.includes('TLSv1.3'))))
    return `ssl.cipher.suites cannot be enforced in ${runtime}: use Node, or remove the setting`
  return { versions: { oldest: allowed[0]!, newest: allowed.at(-1)! }, ciphers: ciphers?.join(':') }
}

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
