/** Opens the object store that a URL names, with the endpoint and credentials of the settings. */
import { type BucketOptions, OBJECT_STORE_URL_FORMS, parseObjectStoreUrl } from '../base/objects/bucket.ts'
import { FolderObjectStore } from '../base/objects/folder-object-store.ts'
import { type ObjectStore, ObjectStoreError } from '../base/objects/object-store.ts'
import type { World } from '../base/world.ts'
import type { SettingsReader } from '../settings/broker-settings.ts'

/**
 * Returns the store at `url`, by default the broker's own. It never throws and never waits: if the store
 * cannot be used, its calls reject.
 *
 * `isUnused` returns whether the cluster has nothing in its own store. Only then is a missing folder created.
 */
export function openConfiguredObjectStore(
  settings: SettingsReader,
  world: Pick<World, 'clock' | 'random' | 'disk' | 'openBucket'>,
  url = settings.value('loggerhead.remote.url'),
  isUnused = () => url === settings.value('loggerhead.remote.url'),
): ObjectStore {
  if (!url)
    return refusing(
      'tiered storage is disabled: set remote.log.storage.system.enable and loggerhead.remote.url',
    )
  const location = parseObjectStoreUrl(url)
  // The message leaves out the URL, which may have a password.
  if (!location) return refusing(`the object store URL must be ${OBJECT_STORE_URL_FORMS}`)
  const access = accessOf(settings)
  if ('folder' in location)
    return new FolderObjectStore(world, location.folder, { timeoutMs: access.timeoutMs, isUnused })
  return world.openBucket?.({ ...location, ...access }, world.clock) ?? refusing(`${url} cannot be reached`)
}

function accessOf(settings: SettingsReader): Omit<BucketOptions, 'bucket' | 'prefix'> {
  const endpoint = settings.value('loggerhead.remote.endpoint') || undefined
  const pathStyle = settings.value('loggerhead.remote.path.style')
  const secretOf = (name: 'loggerhead.remote.access.key.id' | 'loggerhead.remote.secret.access.key') => {
    const file = settings.value(`${name}.file`)
    return settings.value(name) || (file && { file })
  }
  const accessKeyId = secretOf('loggerhead.remote.access.key.id')
  const secretAccessKey = secretOf('loggerhead.remote.secret.access.key')
  return {
    endpoint,
    region: settings.value('loggerhead.remote.region') || undefined,
    isPathStyle: pathStyle === 'auto' ? endpoint !== undefined : pathStyle === 'true',
    credentials: accessKeyId && secretAccessKey ? { accessKeyId, secretAccessKey } : undefined,
    caFile: settings.value('loggerhead.remote.ca.file') || undefined,
    timeoutMs: settings.value('loggerhead.remote.request.timeout.ms'),
  }
}

function refusing(message: string): ObjectStore {
  const refuse = () => Promise.reject(new ObjectStoreError('refused', message))
  return { url: 'its store', put: refuse, get: refuse, list: refuse, delete: refuse, close() {} }
}
