/** Determines from the settings of a client which certificates it shows and trusts. */
import type { TlsClient, TlsVersion } from '../../base/tls.ts'
import {
  type KeyStoreIdentity,
  parseIdentity,
  readAuthorities,
  readIdentity,
} from '../../security/key-store/key-store.ts'
import { KeyStoreError } from '../../security/key-store/key-store-error.ts'
import { validateClientRestriction } from '../../settings/security/unenforced-settings.ts'
import { splitCommaList } from '../../settings/setting.ts'
import { translateRestrictions } from '../../settings/tls-ciphers.ts'
import { UsageError } from '../failure.ts'
import { type ClientSetting, type ClientSettings, FINGERPRINT, readFileOf } from './client-settings.ts'
import { type Prompt, unlocked } from './passwords.ts'
import type { TlsServers } from './pinned-authority.ts'

const VERSIONS: readonly TlsVersion[] = ['TLSv1.2', 'TLSv1.3']

/** Returns undefined if connections are not encrypted. */
export async function tlsFrom(
  settings: ClientSettings,
  prompt: Prompt,
  servers: TlsServers,
): Promise<TlsClient | undefined> {
  return settings.usesTls ? tlsClientFrom(settings, prompt, servers) : undefined
}

/**
 * Returns what a connection with TLS uses, also if that to the brokers has none. With a fingerprint in the
 * settings, it gets the authority from one of `servers`.
 */
export async function tlsClientFrom(
  settings: ClientSettings,
  prompt: Prompt,
  servers: TlsServers,
): Promise<TlsClient> {
  const context = {
    ...(await certificateFrom(settings, prompt)),
    authorities: await authoritiesFrom(settings, prompt),
    ...restrictionsFrom(settings),
  }
  const client = {
    context: () => context,
    checksName: checksName(settings.get('ssl.endpoint.identification.algorithm')),
    acceptsAnyCertificate: settings.text('enable.ssl.certificate.verification') === 'false',
  }
  const fingerprint = settings.get(FINGERPRINT)
  if (!fingerprint) return client
  const { fetchPinnedAuthority } = await import('./pinned-authority.ts')
  const pinned = { ...context, authorities: await fetchPinnedAuthority(fingerprint, servers, client) }
  return { context: () => pinned, checksName: client.checksName }
}

/** Certificates or a key, which are in a file or in the setting itself. */
interface Store {
  readonly bytes: Buffer
  readonly origin: string
}

async function authoritiesFrom(settings: ClientSettings, prompt: Prompt): Promise<string | undefined> {
  const store =
    inlineStore(settings, 'ssl.truststore.certificates') ??
    (await fileStore(settings, 'ssl.truststore.location'))
  const password = settings.text('ssl.truststore.password') ?? null
  return store && understood(store, prompt, typed => readAuthorities(store.bytes, typed ?? password))
}

async function certificateFrom(settings: ClientSettings, prompt: Prompt): Promise<Partial<KeyStoreIdentity>> {
  const keyPassword = settings.text('ssl.key.password') ?? null
  const certificate =
    inlineStore(settings, 'ssl.keystore.certificate.chain') ??
    (await fileStore(settings, 'ssl.certificate.location'))
  if (certificate) {
    const key =
      inlineStore(settings, 'ssl.keystore.key') ??
      (await fileStore(settings, 'ssl.key.location')) ??
      certificate
    return understood(certificate, prompt, typed =>
      parseIdentity(String(key.bytes), String(certificate.bytes), typed ?? keyPassword),
    )
  }
  const store = await fileStore(settings, 'ssl.keystore.location')
  const password = settings.text('ssl.keystore.password') ?? null
  if (!store) return {}
  // The password of the key is enough to read a store of any format.
  return understood(store, prompt, typed =>
    typed === undefined
      ? readIdentity(store.bytes, password, keyPassword)
      : readIdentity(store.bytes, null, typed),
  )
}

function inlineStore(settings: ClientSettings, name: string): Store | undefined {
  const setting = settings.get(name)
  return setting && { bytes: Buffer.from(setting.text), origin: `${name} (${setting.origin})` }
}

async function fileStore(settings: ClientSettings, name: string): Promise<Store | undefined> {
  const setting = settings.get(name)
  if (!setting) return undefined
  return { bytes: await readFileOf(setting), origin: `${setting.text} (${setting.origin})` }
}

/** Returns the result of `read`. If it does not understand its input, says where that comes from. */
async function understood<T>({ origin }: Store, prompt: Prompt, read: (typed?: string) => T): Promise<T> {
  try {
    return await unlocked(prompt, origin, read)
  } catch (error) {
    if (error instanceof KeyStoreError) throw new UsageError(`${origin}: ${error.message}`)
    throw error
  }
}

/** A typo must not switch the check off. Java does that with an empty text, and librdkafka with `none`. */
function checksName(setting: ClientSetting | undefined): boolean {
  const algorithm = setting?.text.trim().toLowerCase() ?? 'https'
  if (['https', 'none', ''].includes(algorithm)) return algorithm === 'https'
  const { text, origin } = setting!
  throw new UsageError(
    `ssl.endpoint.identification.algorithm=${text} (${origin}): must be https, none or empty`,
  )
}

/** Returns the allowed versions and ciphers. Throws if a setting demands what cannot be enforced. */
function restrictionsFrom(settings: ClientSettings) {
  for (const [name, { text, origin }] of settings.entries()) {
    const problem = validateClientRestriction(name, text)
    if (problem) throw new UsageError(`${name} (${origin}) ${problem}`)
  }
  const { text, origin } = settings.get('ssl.enabled.protocols') ?? {}
  const versions = splitCommaList(text)
  if (text !== undefined && !VERSIONS.some(name => versions.includes(name)))
    throw new UsageError(`ssl.enabled.protocols=${text} (${origin}): must contain ${VERSIONS.join(' or ')}`)
  const restrictions = translateRestrictions({
    versions,
    newest: settings.text('ssl.protocol')?.trim(),
    // librdkafka separates the names with colons.
    ciphers: splitCommaList(settings.text('ssl.cipher.suites')?.replaceAll(':', ',')),
  })
  if (typeof restrictions === 'string') throw new UsageError(restrictions)
  return restrictions
}
