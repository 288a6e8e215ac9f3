/**
 * Certificates for tests, which are valid until 2120. `authority.pem` has issued those of `server`,
 * `next-server` and `alice`. Nobody has issued `stranger`.
 *
 * The password of all key stores and encrypted keys is `secret`. They were made with `openssl ca`,
 * `openssl pkcs12 -export` and `keytool -importcert`. Java's `KeyStore` has written
 * `server-key-password.p12`, whose key has the password `server-key`.
 *
 * `keytool` has made the JKS files:
 *
 * - `server.jks` has the key of `server`, and `authority.jks` trusts `stranger` and `authority`.
 * - `several.jks` trusts `stranger`, and has the keys of `server` and `alice`, with the passwords
 *   `server-key` and `alice-key`.
 * - `rsa.jks` has an RSA key with a self-signed certificate, and the password `sécret-ü€`.
 *
 * `server-only` and `client-only` are self-signed, with a single extended key usage each.
 */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

export function certificatePath(name: string): string {
  return fileURLToPath(new URL(`certificates/${name}`, import.meta.url))
}

export function certificateText(name: string): string {
  return readFileSync(certificatePath(name), 'utf8')
}
