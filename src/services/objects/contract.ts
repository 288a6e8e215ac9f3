/**
 * Defines how the console and the helpers for tests use the object store.
 *
 * Invariant: `ObjectAccess` shows a caller no more than the S3 port would. It rejects with an `HttpError`.
 */
import type { HttpRequest } from '../../base/http/http.ts'
import type { Principal } from '../../security/authorizer.ts'
import { contract, uncheckedContract } from '../contract.ts'

export const Buckets = contract<ObjectAccess, ObjectCaller>('s3')
export const UncheckedBuckets = uncheckedContract<BucketControl>('s3')

/** A caller as `host.auth.authenticate` has returned it, and its request. */
export interface ObjectCaller {
  readonly principal: Principal & { readonly proof: string }
  readonly request: Pick<HttpRequest, 'header' | 'clientHost'>
}

export interface ObjectAccess {
  /** Returns the names of the buckets that the caller may see, as this broker knows them now. */
  bucketNames(): Promise<string[]>
  describeBucket(bucket: string): Promise<BucketSummary>
  /** Lists what is directly below a prefix, with `/` as the delimiter. `last` is set if more follows. */
  list(
    bucket: string,
    page: { prefix: string; after: string; max: number },
  ): Promise<{ prefixes: string[]; objects: ObjectSummary[]; last?: string | undefined }>
  describe(bucket: string, key: string): Promise<DescribedObject>
  /** Yields the bytes of an object. */
  read(bucket: string, key: string): AsyncIterable<Buffer>
}

export interface BucketSummary extends Record<'logBytes' | 'liveBytes', number> {
  /** Missing for a caller who may not read the bucket's configuration. */
  readonly configuration?: { readonly versioning: string; readonly notifiedTopics: string[] }
}

export interface ObjectSummary extends Record<'size' | 'modifiedMs', number> {
  readonly key: string
}

export interface DescribedObject extends ObjectSummary {
  readonly etag: string
  readonly versionId: string | undefined
  readonly partCount: number | undefined
  readonly checksum: string | undefined
  readonly headers: Readonly<Record<string, string>>
  readonly tags: readonly (readonly [key: string, value: string])[]
}

/** The buckets, for the program that embeds a broker. It needs no rights. */
export interface BucketControl {
  /** Creates those that do not exist. Throws a `TypeError` for an invalid name. */
  create(names: readonly string[]): Promise<void>
  /** Removes all objects, uploads and undelivered events, and keeps the buckets with their configuration. */
  empty(): Promise<void>
}
