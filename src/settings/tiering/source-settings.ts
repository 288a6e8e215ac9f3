/**
 * The topic settings with which a topic takes its records from a store: as a mount, or in a restore. Apache
 * Kafka has none of them, so DescribeConfigs lists them only where they are set.
 *
 * Invariants:
 * - A topic gets them only when it is created, so they never hide records of its own.
 * - They open other topics' records to those who may read this one. So `requests/authorize` demands the right
 *   to alter the cluster.
 */
import { parseObjectStoreUrl } from '../../base/objects/bucket.ts'
import {
  isTiered,
  MOUNT_SOURCE,
  RESTORE_NEXT_OFFSET,
  RESTORE_SOURCE,
} from '../../cluster/metadata/tier-table.ts'
import { long, string } from '../setting.ts'

const topicUrl = string(null, {
  pattern: {
    test: /^(s3|file):\/\/.+\/topics\/[\w.-]+-[\w-]{22}$/,
    allowed: 'the URL of a remote store, followed by /topics/NAME-ID',
  },
})

export const sourceSettings = {
  [MOUNT_SOURCE]: topicUrl,
  [RESTORE_SOURCE]: topicUrl,
  // A log needs a segment for each 2^31 offsets that it skips.
  [RESTORE_NEXT_OFFSET]: long(null, { min: 0, max: 2 ** 44 }),
}

export function isSourceSetting(name: string): name is keyof typeof sourceSettings {
  return Object.hasOwn(sourceSettings, name)
}

/** Returns why a topic must not get these settings. `present` is undefined for a new topic. */
export function validateSourceSettings(
  present: ReadonlyMap<string, string> | undefined,
  wanted: ReadonlyMap<string, string>,
): string | undefined {
  if (present?.has(MOUNT_SOURCE) && !wanted.has(MOUNT_SOURCE))
    return `${MOUNT_SOURCE} cannot be removed. Delete the topic, or get a writable copy with: loggerhead remote restore`
  const names = [...wanted.keys()].filter(isSourceSetting)
  const changed = present && names.find(name => present.get(name) !== wanted.get(name))
  if (changed) return `${changed} can be set only when a topic is created, and cannot change`
  if (wanted.has(MOUNT_SOURCE) && names.length > 1) return `${names.join(' and ')} are mutually exclusive`
  // The message leaves out the URL, which may have a password.
  const invalid = names.find(name => name !== RESTORE_NEXT_OFFSET && !parseObjectStoreUrl(wanted.get(name)!))
  if (invalid) return `${invalid} must be a URL without credentials or a query`
  return wanted.has(MOUNT_SOURCE) && !isTiered(wanted)
    ? `${MOUNT_SOURCE} requires remote.storage.enable=true`
    : undefined
}
