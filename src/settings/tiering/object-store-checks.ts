/**
 * Finds settings of the object store that cannot work, or that do not protect what they seem to. No message
 * shows a URL before it is known to have no password.
 */
import { OBJECT_STORE_URL_FORMS, parseObjectStoreUrl } from '../../base/objects/bucket.ts'
import type { SettingsReader } from '../broker-settings.ts'
import { isLoopback } from '../listeners.ts'
import { areAllLocal } from '../quorum.ts'
import type { StartupSettings } from '../startup-settings.ts'

const ENABLE = 'remote.log.storage.system.enable'
const STORE = 'loggerhead.remote.url'
const ENDPOINT = 'loggerhead.remote.endpoint'
const KEYS = ['loggerhead.remote.access.key.id', 'loggerhead.remote.secret.access.key'] as const

/** Returns the problems with which the broker must not start. */
export function objectStoreProblems(settings: StartupSettings): string[] {
  const [url, endpoint] = [settings.value(STORE), settings.value(ENDPOINT)]
  const problems: string[] = []
  const refuse = (name: string, why: string) => problems.push(`${named(settings, name)}: ${why}`)
  if (settings.value(ENABLE) && !url)
    refuse(ENABLE, `requires ${STORE}, as in s3://BUCKET/PREFIX or file:///DIRECTORY`)
  if (url && !parseObjectStoreUrl(url)) refuse(STORE, `must be ${OBJECT_STORE_URL_FORMS}`)
  if (endpoint && !(/^https?:\/\/[^@?#]+$/.test(endpoint) && URL.canParse(endpoint)))
    refuse(ENDPOINT, 'must be http://HOST:PORT or https://HOST:PORT, without credentials or a query')
  const [id, secret] = KEYS.map(name => ([name, `${name}.file`] as const).find(one => settings.value(one)))
  if (id && !secret) refuse(id, `requires ${KEYS[1]}`)
  if (secret && !id) refuse(secret, `requires ${KEYS[0]}`)
  return problems
}

/** Returns a message if the store is inside a log directory. Those may be given as relative paths. */
export function validateObjectStorePath(
  settings: StartupSettings,
  absolute: (path: string) => string,
): string | undefined {
  const folder = settings.value(ENABLE) ? folderOf(settings) : undefined
  const slashed = (path: string) => `${absolute(path).replaceAll('\\', '/').replace(/\/$/, '')}/`
  const outer = folder && settings.logDirs.find(path => slashed(folder).startsWith(slashed(path)))
  if (!outer) return undefined
  return (
    `${named(settings, STORE)}: ${folder} is inside the data directory ${outer} and would be lost with ` +
    'it; choose a directory on another disk'
  )
}

/** Returns what the broker should warn about when it starts. */
export function objectStoreWarnings(settings: StartupSettings): string[] {
  const { quorum } = settings
  if (!settings.value(STORE)) return []
  if (!settings.value(ENABLE)) return [`${named(settings, STORE)}: no effect until ${ENABLE} is true`]
  const folder = folderOf(settings)
  if (folder && quorum && !areAllLocal(quorum))
    return [
      `${named(settings, STORE)}: ${folder} must be on a file system that all brokers share, or a new ` +
        'leader cannot read what the previous one stored; with separate disks, use s3://',
    ]
  if (folder || !isOwn(settings, settings.value(ENDPOINT))) return []
  return [
    `${named(settings, ENDPOINT)} points to this broker, so tiered storage would neither free disk ` +
      'space nor protect against disk loss: use an object store on other machines',
  ]
}

/** Returns a text that is the same for all spellings of a store's address. Empty if tiering is off. */
export function objectStoreLocationOf(settings: SettingsReader): string {
  const location = settings.value(ENABLE) && parseObjectStoreUrl(settings.value(STORE)!)
  if (!location) return ''
  if ('folder' in location) return location.folder
  const endpoint = settings.value(ENDPOINT)
  return `${location.bucket}/${location.prefix} at ${endpoint ? new URL(endpoint).href : 'Amazon'}`
}

function isOwn(settings: StartupSettings, endpoint: string | null): boolean {
  if (!endpoint) return false
  const { hostname, port } = new URL(endpoint)
  const host = hostname.replace(/^\[|\]$/g, '')
  const addresses = settings.listeners.flatMap(one => (one.advertised ? [one, one.advertised] : [one]))
  const ports = addresses.map(one => one.port)
  if (settings.value('loggerhead.http.enable')) ports.push(settings.value('loggerhead.http.port'))
  return (isLoopback(host) || addresses.some(one => one.host === host)) && ports.map(String).includes(port)
}

function folderOf(settings: StartupSettings): string | undefined {
  const location = parseObjectStoreUrl(settings.value(STORE) ?? '')
  return location && 'folder' in location ? location.folder : undefined
}

function named(settings: StartupSettings, name: string): string {
  return `${name} (${settings.origin(name)})`
}
