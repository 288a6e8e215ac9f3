/**
 * The topic settings with which a topic takes its records from a store: as a mount, or in a restore. Apache
 * Kafka has neither, so DescribeConfigs lists them only where they are set.
 *
 * Invariants:
 * - A topic gets them only when it is created, so they never hide records of its own.
 * - They open other topics' records to those who may read this one. So `requests/authorize` demands the right
 *   to alter the cluster.
 */
import { parseStoreUrl } from '../../../base/objects/bucket.ts'
import { isTiered, MOUNT_SOURCE, RESTORE_SOURCE } from '../../../cluster/metadata/tier-table.ts'
import { string } from '../setting.ts'

const topicUrl = string(null, {
  pattern: {
    test: /^(s3|file):\/\/.+\/topics\/[\w.-]+-[\w-]{22}$/,
    allowed: 'the URL of a store, followed by /topics/NAME-ID',
  },
})

export const sourceSettings = { [MOUNT_SOURCE]: topicUrl, [RESTORE_SOURCE]: topicUrl }

export function isSourceSetting(name: string): name is keyof typeof sourceSettings {
  return Object.hasOwn(sourceSettings, name)
}

/** Returns why a topic must not get these settings. `present` is undefined for a new topic. */
export function findSourceProblem(
  present: ReadonlyMap<string, string> | undefined,
  wanted: ReadonlyMap<string, string>,
): string | undefined {
  if (present?.has(MOUNT_SOURCE) && !wanted.has(MOUNT_SOURCE))
    return `${MOUNT_SOURCE} cannot be removed. Delete the topic, or get a writable copy with: loggerhead remote restore`
  const [name, second] = [...wanted.keys()].filter(isSourceSetting)
  if (name === undefined) return undefined
  if (present && (second || present.get(name) !== wanted.get(name)))
    return `${second ?? name} can be set only when a topic is created, and cannot change`
  if (second) return `${name} and ${second} exclude each other`
  // The message leaves out the URL, which may have a password.
  if (!parseStoreUrl(wanted.get(name)!)) return `${name} must be a URL without credentials or a query`
  return isTiered(wanted) ? undefined : `${name} needs remote.storage.enable=true`
}
