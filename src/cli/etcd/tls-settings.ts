/**
 * Translates the flags of etcd for certificates. A listener needs its certificate and its key in one file or
 * as text, and etcd has two files. So the files are read here, and new ones are used after a restart.
 */

import { type Disk, readWhole } from '../../base/disk.ts'
import { unreadableText } from '../../base/file-permission.ts'
import { parseIdentity, readAuthorities } from '../../security/key-store/key-store.ts'
import { KeyStoreError } from '../../security/key-store/key-store-error.ts'
import type { SettingFlag } from '../../settings/load.ts'
import { UsageError } from '../failure.ts'
import type { GivenFlags, SupportedFlag } from './flags.ts'
import { isSecure, urlsOf } from './settings.ts'

/** The flags with the files of a port. */
interface Files {
  readonly urls: SupportedFlag
  readonly certificate: SupportedFlag
  readonly key: SupportedFlag
  readonly authority: SupportedFlag
}

const CLIENT_FILES = { certificate: 'cert-file', key: 'key-file', authority: 'trusted-ca-file' } as const
const PEER_FILES: Files = {
  urls: 'listen-peer-urls',
  certificate: 'peer-cert-file',
  key: 'peer-key-file',
  authority: 'peer-trusted-ca-file',
}
const VERSIONS = ['TLS1.2', 'TLS1.3']

/** Returns the files of each listener whose URLs have `https://`. */
function securePortsOf(given: GivenFlags): [listener: string, files: Files][] {
  const isCluster = given.texts['initial-cluster'].trim() !== ''
  const ports: [string, Files][] = [
    ['kv', { ...CLIENT_FILES, urls: 'listen-client-urls' }],
    ['http', { ...CLIENT_FILES, urls: 'listen-metrics-urls' }],
    ...(isCluster ? [['controller', PEER_FILES] satisfies [string, Files]] : []),
  ]
  return ports.filter(([, { urls }]) => urlsOf(given, urls).some(isSecure))
}

/** Returns the flags with certificates that no port uses, because its URLs have `http://`. */
export function unusedFilesOf(given: GivenFlags): string[] {
  const used = securePortsOf(given).flatMap(([, files]) => Object.values(files))
  return [CLIENT_FILES, PEER_FILES]
    .flatMap(({ certificate, key, authority }) => [certificate, key, authority])
    .filter(flag => given.texts[flag] !== '' && !used.includes(flag))
    .map(flag => given.originOf(flag))
}

/** Returns the settings for all ports whose URLs have `https://`. Throws if a file cannot be used. */
export async function tlsSettingsOf(given: GivenFlags, disk: Disk): Promise<SettingFlag[]> {
  const { texts, setting } = given
  const secure = securePortsOf(given)
  if (secure.length === 0) return []
  const settings: SettingFlag[] = [versionsOf(given)]
  if (texts['cipher-suites'] !== '') settings.push(setting('ssl.cipher.suites', 'cipher-suites'))
  for (const [listener, files] of secure)
    settings.push(...(await settingsOfPort(listener, files, given, disk)))
  return settings
}

async function settingsOfPort(
  listener: string,
  files: Files,
  given: GivenFlags,
  disk: Disk,
): Promise<SettingFlag[]> {
  const { texts, originOf } = given
  const setting = (name: string, flag: SupportedFlag, text: string) =>
    given.setting(`listener.name.${listener}.ssl.${name}`, flag, text)
  /** Returns the text of a file, which the URLs of the port need. */
  const read = async (flag: SupportedFlag): Promise<string> => {
    const path = texts[flag]
    if (path === '') throw new UsageError(`${originOf(files.urls)} uses https://: also set --${flag}`)
    try {
      return String(await readWhole(disk, path))
    } catch (error) {
      throw new UsageError(`${originOf(flag)} ${path}: ${unreadableText(error)}`)
    }
  }
  const [certificate, key] = [await read(files.certificate), await read(files.key)]
  check(`${originOf(files.certificate)} ${texts[files.certificate]}`, () =>
    parseIdentity(key, certificate, null),
  )
  const settings = [
    setting('keystore.key', files.key, key),
    setting('keystore.certificate.chain', files.certificate, certificate),
  ]
  // Members always show each other their certificates.
  const isNeeded = listener === 'controller' || texts['client-cert-auth'] === 'true'
  if (texts[files.authority] === '' && !isNeeded) return settings
  const authority = await read(files.authority)
  check(`${originOf(files.authority)} ${texts[files.authority]}`, () =>
    readAuthorities(Buffer.from(authority), null),
  )
  return [
    ...settings,
    setting('truststore.certificates', files.authority, authority),
    setting('client.auth', files.authority, 'required'),
  ]
}

/** Runs a check of a file, and names the file if it fails. */
function check(origin: string, run: () => unknown): void {
  try {
    run()
  } catch (error) {
    if (error instanceof KeyStoreError) throw new UsageError(`${origin}: ${error.message}`)
    throw error
  }
}

function versionsOf({ texts, originOf }: GivenFlags): SettingFlag {
  const placeOf = (flag: 'tls-min-version' | 'tls-max-version') => {
    const place = VERSIONS.indexOf(texts[flag])
    if (place < 0) throw new UsageError(`${originOf(flag)} ${texts[flag]}: must be ${VERSIONS.join(' or ')}`)
    return place
  }
  const allowed = VERSIONS.slice(placeOf('tls-min-version'), placeOf('tls-max-version') + 1)
  const text = allowed.map(version => version.replace('TLS', 'TLSv')).join(',')
  return { name: 'ssl.enabled.protocols', text, flag: originOf('tls-min-version') }
}
