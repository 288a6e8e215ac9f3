/**
 * Makes the certificates and tokens of the security suites, with openssl and not with Loggerhead's own code.
 * Otherwise an error in that code could make both sides agree on something wrong.
 */
import { spawnSync } from 'node:child_process'
import { createSign, generateKeyPairSync, type KeyObject, randomUUID } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { runOrThrow } from '../../test/support/harness/process.ts'

const { stdout = '' } = spawnSync('openssl', ['version'], { encoding: 'utf8' })

/** Reason why this machine cannot make certificates. Undefined if it can. */
export const opensslMissing = /^OpenSSL [3-9]/.test(stdout) ? undefined : 'openssl 3 is missing'

/** The paths of a certificate's files, all in the format PEM. */
export interface Certificate {
  certificate: string
  key: string
  /** The key and the certificate in one file, as Apache Kafka reads them. */
  both: string
}

/** A certificate authority, whose files are in a folder. */
export class Authority {
  readonly #folder: string
  readonly #name: string

  private constructor(folder: string, name: string) {
    this.#folder = folder
    this.#name = name
  }

  static async create(folder: string, name: string): Promise<Authority> {
    const authority = new Authority(folder, name)
    await authority.#request(name, `/CN=${name}`, ['-addext', 'keyUsage=critical,keyCertSign,cRLSign'])
    return authority
  }

  /** The path of the authority's own certificate, which clients and brokers trust. */
  get certificate(): string {
    return this.#path(this.#name, 'pem')
  }

  /** Issues a certificate to a user, or to a server with `names`, such as `DNS:localhost`. */
  async issue(name: string, subject: string, names: readonly string[] = []): Promise<Certificate> {
    const signer = ['-CA', this.certificate, '-CAkey', this.#path(this.#name, 'key')]
    const usage = ['-addext', 'basicConstraints=critical,CA:FALSE']
    const alternatives = names.length > 0 ? ['-addext', `subjectAltName=${names.join(',')}`] : []
    await this.#request(name, subject, [...signer, ...usage, ...alternatives])
    const [certificate, key, both] = ['pem', 'key', 'both.pem'].map(ending => this.#path(name, ending))
    await writeFile(both!, (await readFile(key!, 'utf8')) + (await readFile(certificate!, 'utf8')))
    return { certificate: certificate!, key: key!, both: both! }
  }

  #path = (name: string, ending: string) => join(this.#folder, `${name}.${ending}`)

  async #request(name: string, subject: string, extra: readonly string[]): Promise<void> {
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes']
    const files = ['-keyout', this.#path(name, 'key'), '-out', this.#path(name, 'pem')]
    await runOrThrow('openssl', ['req', '-x509', ...key, ...files, '-days', '2', '-subj', subject, ...extra])
  }
}

/** Issues signed tokens for OAUTHBEARER. */
export class TokenIssuer {
  readonly #keyId = randomUUID()
  readonly #key: KeyObject
  /** The issuer's public key as a JSON Web Key Set (RFC 7517). */
  readonly keySet: string
  /** All tokens that were issued. */
  readonly issued: string[] = []

  constructor() {
    const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    this.#key = privateKey
    const key = { ...publicKey.export({ format: 'jwk' }), kid: this.#keyId, alg: 'RS256', use: 'sig' }
    this.keySet = JSON.stringify({ keys: [key] })
  }

  /** Returns a JSON Web Token (RFC 7519) for a user, which expires after the given number of seconds. */
  issue(user: string, expiresInS = 3_600): string {
    const now = Math.floor(Date.now() / 1000)
    const claims = {
      sub: user,
      iss: tokenIssuer,
      aud: tokenAudience,
      iat: now - 7_200,
      exp: now + expiresInS,
      jti: randomUUID(),
    }
    const text = [{ alg: 'RS256', typ: 'JWT', kid: this.#keyId }, claims]
      .map(part => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.')
    const token = `${text}.${createSign('RSA-SHA256').update(text).sign(this.#key, 'base64url')}`
    this.issued.push(token)
    return token
  }
}

export const tokenIssuer = 'https://login.example'
export const tokenAudience = 'compat-brokers'
