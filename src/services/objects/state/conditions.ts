/** Evaluates the conditions of requests (RFC 9110 §13.2.2). */
import { s3Error } from './errors.ts'
import type { ObjectVersion } from './model.ts'

/** The conditions of a read. An ETag is the value of its header: `*`, or a list, with or without quotes. */
export interface ReadConditions extends WriteConditions {
  readonly ifModifiedSinceMs?: number | undefined
  readonly ifUnmodifiedSinceMs?: number | undefined
}

export interface WriteConditions {
  readonly ifMatch?: string | undefined
  readonly ifNoneMatch?: string | undefined
}

/** Throws PreconditionFailed, or returns false if the client has this version already. */
export function isModified({ content, modifiedMs }: ObjectVersion, conditions: ReadConditions): boolean {
  const { ifMatch, ifNoneMatch, ifModifiedSinceMs = -Infinity, ifUnmodifiedSinceMs = Infinity } = conditions
  // The client knows the time from Last-Modified, which has whole seconds.
  const shownMs = modifiedMs - (modifiedMs % 1_000)
  if (ifMatch !== undefined && !matches(ifMatch, content.etag)) throw preconditionFailed('If-Match')
  if (ifMatch === undefined && shownMs > ifUnmodifiedSinceMs) throw preconditionFailed('If-Unmodified-Since')
  return ifNoneMatch === undefined ? shownMs > ifModifiedSinceMs : !matches(ifNoneMatch, content.etag)
}

/** Throws unless a write may replace the current object. */
export function requireWriteConditions(
  key: string,
  current: ObjectVersion | undefined,
  { ifMatch, ifNoneMatch }: WriteConditions = {},
): void {
  if (ifMatch !== undefined) {
    if (!current) throw s3Error('NoSuchKey', undefined, { Key: key })
    if (!matches(ifMatch, current.content.etag)) throw preconditionFailed('If-Match')
  }
  if (ifNoneMatch !== undefined && current && matches(ifNoneMatch, current.content.etag))
    throw preconditionFailed('If-None-Match')
}

export function preconditionFailed(condition: string) {
  return s3Error('PreconditionFailed', undefined, { Condition: condition })
}

function matches(header: string, etag: string): boolean {
  return header.split(',').some(one => ['*', etag].includes(one.trim().replace(/^(?:W\/)?"|"$/g, '')))
}
