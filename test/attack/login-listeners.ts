/**
 * The listeners of the broker under attack that need a login: one with TLS and one without. Clients can log
 * in with a password, and with tokens of an identity provider that exists only here.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import type { ClientLogin } from '../../src/client/login.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { certificateText } from '../support/fixtures/certificates.ts'
import { freePort } from '../support/harness/process.ts'

export const USER = 'polite'
export const PASSWORD = 'hunter2-polite'
/** The authority that clients trust. */
export const ca = certificateText('authority.pem')

export class LoginListeners {
  readonly port: number
  readonly tlsPort: number
  /** The logins of the polite user, one for each mechanism. */
  readonly logins: readonly ClientLogin[]
  readonly #folder: string

  private constructor(port: number, tlsPort: number, token: string, folder: string) {
    this.port = port
    this.tlsPort = tlsPort
    const mechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
    this.logins = [
      ...mechanisms.map(mechanism => ({ mechanism, user: USER, password: PASSWORD })),
      { mechanism: 'OAUTHBEARER', token: async () => token },
    ]
    this.#folder = folder
  }

  static async create(): Promise<LoginListeners> {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-attack-'))
    const { publicKey, privateKey } = await generateKeyPair('ES256')
    await writeFile(keysIn(folder), JSON.stringify({ keys: [await exportJWK(publicKey)] }))
    const claims = new SignJWT({ sub: USER, aud: 'kafka', iss: 'us' }).setProtectedHeader({ alg: 'ES256' })
    const token = await claims.setIssuedAt().setExpirationTime('1h').sign(privateKey)
    return new LoginListeners(await freePort(), await freePort(), token, folder)
  }

  get addresses(): string[] {
    return [`SASL_PLAINTEXT://127.0.0.1:${this.port}`, `SASL_SSL://127.0.0.1:${this.tlsPort}`]
  }

  get settings(): Record<string, string> {
    const certificate = certificateText('server.pem')
    return {
      'sasl.enabled.mechanisms': this.logins.map(({ mechanism }) => mechanism).join(','),
      'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(keysIn(this.#folder)).href,
      'sasl.oauthbearer.expected.audience': 'kafka',
      'sasl.oauthbearer.expected.issuer': 'us',
      'loggerhead.users': `${USER}:${PASSWORD}`,
      'ssl.keystore.key': certificate,
      'ssl.keystore.certificate.chain': certificate,
    }
  }

  /** Opens a connection and logs in. Different numbers choose different mechanisms and ports. */
  async logIn(number: number): Promise<RawClient> {
    const hasTls = number % 2 === 0
    const client = await (hasTls
      ? RawClient.connect(this.tlsPort, '127.0.0.1', { ca })
      : RawClient.connect(this.port))
    await client.logIn(this.logins[(number >> 1) % this.logins.length]!)
    return client
  }

  async remove(): Promise<void> {
    await rm(this.#folder, { recursive: true, force: true })
  }
}

const keysIn = (folder: string) => join(folder, 'keys.json')
