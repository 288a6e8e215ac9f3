/** The configuration of a bucket, and its life: created, in use, closed. */
import type { BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { letterRange, putJson, readJson } from '../../../blob-log/records.ts'
import { s3Error } from './errors.ts'
import { type BucketKeyPrefix, nameKey } from './keys.ts'
import type { LifecycleRule } from './lifecycle-rules.ts'
import type { Notifications, S3Tags } from './model.ts'

/** Each part is one record, which is missing until a client sets it. */
export interface BucketConfiguration {
  readonly versioning?: 'Enabled' | 'Suspended'
  readonly tags?: S3Tags
  readonly cors?: readonly CorsRule[]
  readonly policy?: BucketPolicy
  readonly lifecycle?: readonly LifecycleRule[]
  readonly notifications?: Notifications
  readonly created?: { readonly atMs: number; readonly owner: string }
  /** Set when the bucket is deleted. Its topic goes next. */
  readonly closed?: true
}

export interface CorsRule {
  readonly id?: string | undefined
  /** Each of these, and of `headers`, may have one `*`. */
  readonly origins: readonly string[]
  readonly methods: readonly string[]
  readonly headers: readonly string[]
  readonly exposed: readonly string[]
  readonly maxAgeSeconds?: number | undefined
}

export interface BucketPolicy {
  /** The JSON as the client has sent it. */
  readonly text: string
  /** The keys that everybody may read. One with `*` at its end is a prefix. */
  readonly publicKeys: readonly string[]
}

export type ConfigurationKind = keyof BucketConfiguration

export function configurationOf<K extends ConfigurationKind>(
  view: BlobView,
  kind: K,
): Promise<BucketConfiguration[K]> {
  return readJson(view, nameKey('s', kind))
}

/** Returns some parts of the configuration. */
export async function configuration(
  view: BlobView,
  { kinds }: { kinds: readonly ConfigurationKind[] },
): Promise<BucketConfiguration> {
  const found: Record<string, unknown> = {}
  for (const kind of kinds) found[kind] = await configurationOf(view, kind)
  return found
}

export type ConfigurationChange = {
  [K in ConfigurationKind]-?: { kind: K; value: BucketConfiguration[K] }
}[Exclude<ConfigurationKind, 'created' | 'closed'>]

/** Replaces a part of the configuration. Without a value, deletes it. */
export async function configure(
  transaction: BlobTransaction,
  { kind, value }: ConfigurationChange,
): Promise<void> {
  if (value === undefined) transaction.delete(nameKey('s', kind))
  else putJson(transaction, nameKey('s', kind), value)
}

/** Notes who has created the bucket, and when. The first call counts. */
export async function initialize(transaction: BlobTransaction, { owner }: { owner: string }): Promise<void> {
  if (await configurationOf(transaction, 'created')) return
  putJson(transaction, nameKey('s', 'created'), { atMs: transaction.nowMs, owner })
}

/** Closes an empty bucket. Uploads in progress end with it, as at Amazon. */
export async function close(transaction: BlobTransaction, _: object): Promise<void> {
  const hasAny = async (letter: BucketKeyPrefix) =>
    (await transaction.scan(letterRange(letter), 1)).length > 0
  if ((await hasAny('c')) || (await hasAny('v'))) throw s3Error('BucketNotEmpty')
  if (await hasAny('e'))
    throw s3Error(
      'OperationAborted',
      'The bucket has notifications that have not been delivered yet. Try again.',
    )
  putJson(transaction, nameKey('s', 'closed'), true)
}

const CLOSED_KEY = nameKey('s', 'closed')

export async function requireNotClosed(view: BlobView): Promise<void> {
  if (await view.has(CLOSED_KEY)) throw s3Error('NoSuchBucket')
}
