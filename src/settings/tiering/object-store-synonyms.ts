/**
 * Reads the settings of Kafka's plugins for tiered storage as ours, so that a `server.properties` works as it
 * is. The plugins are Aiven's, with its back ends for S3 and folders, and Kafka's `LocalTieredStorage`. Only
 * their settings are understood, not their data.
 */
import type { WrittenSetting } from '../setting.ts'

const SYNONYMS = {
  'storage.s3.endpoint.url': 'loggerhead.remote.endpoint',
  'storage.s3.region': 'loggerhead.remote.region',
  'storage.s3.path.style.access.enabled': 'loggerhead.remote.path.style',
  'storage.aws.access.key.id': 'loggerhead.remote.access.key.id',
  'storage.aws.secret.access.key': 'loggerhead.remote.secret.access.key',
}

/** Replaces the settings of a plugin by ours. If both are given, ours take precedence. */
export function withObjectStoreSynonyms(
  all: readonly WrittenSetting[],
  problems: string[],
): readonly WrittenSetting[] {
  const find = (name: string) => all.findLast(one => one.name === name)
  const prefix = find('remote.log.storage.manager.impl.prefix')?.raw.trim() || 'rsm.config.'
  const taken = new Set<string>()
  const take = (key: string) => {
    const one = find(prefix + key)
    taken.add(prefix + key)
    return one && { ...one, raw: one.raw.trim(), origin: `${one.name}, ${one.origin}` }
  }
  const ours = Object.entries(SYNONYMS).flatMap(([key, name]) => {
    const one = take(key)
    return one ? [{ ...one, name }] : []
  })

  const [backEnd, keyPrefix] = [take('storage.backend.class')?.raw, take('key.prefix')?.raw]
  const [bucket, root, dir] = [take('storage.s3.bucket.name'), take('storage.root'), take('dir')]
  const place = backEnd?.endsWith('FileSystemStorage') ? root : (bucket ?? root ?? dir)
  if (place) {
    const url = `${place === bucket ? 's3' : 'file'}://${place.raw}${keyPrefix ? `/${keyPrefix}` : ''}`
    ours.push({ ...place, name: 'loggerhead.remote.url', raw: url })
  }
  // Without this error, records that the operator believes to be encrypted would leave in plain text.
  const encryption = take('encryption.enabled')
  if (encryption?.problem || encryption?.raw.toLowerCase() === 'true')
    problems.push(
      `${encryption.origin}: the broker does not encrypt objects; enable encryption on the bucket ` +
        'instead, and remove the setting',
    )
  return [...ours, ...all.filter(({ name }) => !taken.has(name))]
}
