/** Says what a mirror is: what a client sends, what `__push_state` stores, and what the API returns. */
import * as v from 'valibot'
import type { KvSpan } from '../../../kv/mvcc/keys.ts'
import { ALL_KEYS } from '../../../kv/mvcc/spans.ts'
import { prefixRange } from '../../../storage/engine/prefix-range.ts'
import { topicName } from '../../api/input.ts'
import type { Caller } from '../../service.ts'

export const MirrorName = v.pipe(
  v.string(),
  v.regex(/^[a-zA-Z0-9][a-zA-Z0-9._-]{0,99}$/, 'must be up to 100 letters, digits, and any of ._-'),
)

export const MirrorRequest = v.strictObject({
  prefix: v.pipe(
    v.string(),
    v.maxLength(1_024),
    v.description('Key prefix to mirror. If empty, all keys are mirrored.'),
  ),
  topic: topicName,
  public: v.optional(
    v.pipe(
      v.boolean(),
      v.description('Allows copying keys that roles protect into a topic that every Kafka client can read.'),
    ),
  ),
})

const MirrorStatus = v.object({
  state: v.picklist(['starting', 'copying', 'following', 'failing']),
  reason: v.optional(v.pipe(v.string(), v.description('Why the mirror is failing.'))),
  revision: v.pipe(v.number(), v.description('The topic contains all changes up to this revision.')),
  lag: v.pipe(v.number(), v.description('Number of revisions by which the mirror lags behind the store.')),
})
export type MirrorStatus = v.InferOutput<typeof MirrorStatus>

export const DescribedMirror = v.object({
  name: v.string(),
  prefix: v.string(),
  topic: v.string(),
  creator: v.string(),
  broker: v.pipe(v.number(), v.description('The broker that runs the mirror.')),
  status: MirrorStatus,
})
export type DescribedMirror = v.InferOutput<typeof DescribedMirror>

export interface MirrorDefinition extends v.InferOutput<typeof MirrorRequest> {
  readonly name: string
  /** A random text. An earlier mirror with the same name may have had another prefix. */
  readonly id: string
  readonly creator: Caller
  /** The creator's user in the key-value store, which may have logins while Kafka's listeners have none. */
  readonly storeUser?: string | undefined
  readonly storeUserId?: string | undefined
}

/** Returns the group with the checkpoint of a mirror. Its transactional id is the same text. */
export function mirrorGroupOf(name: string): string {
  return `mirror.${name}`
}

export function spanOfMirror({ prefix }: MirrorDefinition): KvSpan {
  return prefix === '' ? ALL_KEYS : prefixRange(Buffer.from(prefix))
}
