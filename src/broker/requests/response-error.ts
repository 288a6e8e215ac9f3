/**
 * Builds error responses for a request or for parts of a request, in the form that the API itself would use.
 * This needs only the request and the schema of the response.
 *
 * If the request names its entries, such as partitions, the entries that get an error are removed before the
 * request is handled. Their errors are then added to the response (`splitRequest`, `mergeRefused`). If the
 * broker chooses the entries, as in a Metadata request for all topics, the request is handled completely. The
 * errors then replace results in the response (`overwriteWithError`).
 */

import type { AnyField, Fields } from '../../protocol/schema.ts'
import type { AnyBody } from './request-context.ts'
import {
  MESSAGE_FIELD,
  partitionOfEntry,
  type ResponseLevel,
  type ResponseShape,
  topicOfEntry,
} from './response-shape.ts'

/** An error to report in a response. */
export interface ResponseError {
  readonly shape: ResponseShape
  /**
   * The level of the error: 0 for the top of the response, 1 for entries of the outermost list, and so on.
   */
  readonly depth: number
  readonly code: number
  readonly text: string
  readonly part: RequestPart
}

/**
 * The part of a request to which an error applies. An undefined `topic` means every topic, and an undefined
 * `partition` means every partition.
 */
export interface RequestPart {
  readonly topic: string | undefined
  readonly partition: number | undefined
  readonly findTopicName: (topicId: string) => string | undefined
}

interface Place {
  readonly topic?: string | undefined
  readonly partition?: number | undefined
}

const NOWHERE: Place = {}

/**
 * Returns whether a request contains the given part, such as a partition. A request for all topics contains
 * every part.
 */
export function containsPart(shape: ResponseShape, request: AnyBody, part: RequestPart): boolean {
  if (part.topic === undefined && part.partition === undefined) return true
  const isWithin = (owner: AnyBody, index: number, outer: Place): boolean => {
    const level = shape.levels[index]
    if (level?.names === undefined) return part.topic === undefined || outer.topic === part.topic
    const entries = owner[level.names.list] as readonly unknown[] | null
    if (entries === null) return true
    return entries.some(entry => {
      const place = placeOf(level, entry, outer, part)
      if (place.topic !== undefined && part.topic !== undefined && place.topic !== part.topic) return false
      if (level.subject === 'partition') return covers(part, place)
      return isWithin(entry as AnyBody, index + 1, place)
    })
  }
  return isWithin(request, 0, NOWHERE)
}

/**
 * Returns whether the entries that get the error can be removed from the request before it is handled. This
 * is possible only if the request itself names these entries.
 */
export function canSplitRequest({ shape, depth }: ResponseError, request: AnyBody): boolean {
  if (shape.hasOtherLists) return false
  const isWithin = (owner: AnyBody, index: number): boolean => {
    if (index === depth) return true
    const names = shape.levels[index]?.names
    const entries = names && (owner[names.list] as readonly unknown[] | null)
    if (!entries?.length) return false
    return index + 1 === depth || entries.every(entry => isWithin(entry as AnyBody, index + 1))
  }
  return isWithin(request, 0)
}

/**
 * Splits a request. `rest` is the request without the entries that get the error, or null if no other entries
 * remain. `response` is the error response for the removed entries.
 */
export function splitRequest(
  refusal: ResponseError,
  request: AnyBody,
): { rest: AnyBody | null; response: AnyBody } {
  const { shape, depth } = refusal
  if (depth === 0) return { rest: null, response: blank(shape.fields, shape.error, request, refusal) }
  const level = shape.levels[0]!
  const names = level.names!.list
  const templates = shape.levels.map(({ fields, error }, index) =>
    blank(fields, index + 1 === depth ? error : undefined, {}, refusal),
  )
  const { rest, refused } = split({ ...refusal, templates }, 0, request[names] as readonly unknown[], NOWHERE)
  return {
    rest: rest.length > 0 ? { ...request, [names]: rest } : null,
    response: { ...blank(shape.fields, undefined, request, refusal), [level.list]: refused },
  }
}

/**
 * Returns a response that has the error for each of `entries`. Used for lists in which only the position of
 * an entry tells to what it belongs.
 */
export function refuseByPosition(refusal: ResponseError, entries: readonly unknown[]): AnyBody {
  const { fields, levels } = refusal.shape
  const { list, error, ...level } = levels[0]!
  const refused = new Array(entries.length).fill(blank(level.fields, error, {}, refusal))
  return { ...blank(fields, undefined, {}, refusal), [list]: refused }
}

/**
 * Adds the entries with errors (`refused`) to the response that the broker has returned for the rest of the
 * request.
 */
export function mergeRefused(shape: ResponseShape, response: AnyBody, refused: AnyBody): AnyBody {
  const join = (to: AnyBody, from: AnyBody, index: number): AnyBody => {
    const level = shape.levels[index]
    if (level === undefined) return to
    const entries = [...((to[level.list] ?? []) as readonly AnyBody[])]
    const keys = index + 1 < shape.levels.length ? level.names?.keys : undefined
    const keyOf = (entry: AnyBody) => JSON.stringify(keys!.map(key => entry[key.response]))
    const served = new Map(keys && entries.map((entry, at) => [keyOf(entry), at]))
    for (const entry of (from[level.list] ?? []) as readonly AnyBody[]) {
      const at = keys && served.get(keyOf(entry))
      if (at === undefined) entries.push(entry)
      else entries[at] = join(entries[at]!, entry, index + 1)
    }
    return { ...to, [level.list]: entries }
  }
  return join(response, refused, 0)
}

/** Replaces the results for one part of the request by the error, and returns the changed response. */
export function overwriteWithError(refusal: ResponseError, response: AnyBody): AnyBody {
  const { shape, depth, part } = refusal
  const write = (owner: AnyBody, index: number, outer: Place): AnyBody => {
    const { list, ...level } = shape.levels[index]!
    const entries = (owner[list] ?? []) as readonly AnyBody[]
    const written = entries.map(entry => {
      const place = placeOf(level, entry, outer, part)
      if (index + 1 < depth) return write(entry, index + 1, place)
      return covers(part, place) ? { ...entry, ...errorIn(level.fields, level.error, refusal) } : entry
    })
    return { ...owner, [list]: written }
  }
  if (depth > 0) return write(response, 0, NOWHERE)
  return { ...response, ...errorIn(shape.fields, shape.error, refusal) }
}

/** `templates` has an entry of the response for each level, without its name. */
function split(
  refusal: ResponseError & { readonly templates: readonly AnyBody[] },
  index: number,
  entries: readonly unknown[],
  outer: Place,
) {
  const { shape, depth, part } = refusal
  const level = shape.levels[index]!
  const rest: unknown[] = []
  const refused: AnyBody[] = []
  const template = refusal.templates[index]!
  for (const entry of entries) {
    const place = placeOf(level, entry, outer, part)
    if (index + 1 === depth) {
      if (covers(part, place)) refused.push(entryFor(level, entry, template))
      else rest.push(entry)
      continue
    }
    const inner = shape.levels[index + 1]!
    const names = inner.names!.list
    const parts = split(refusal, index + 1, (entry as AnyBody)[names] as readonly unknown[], place)
    if (parts.refused.length === 0) {
      rest.push(entry)
      continue
    }
    const outerEntry = entryFor(level, entry, template)
    outerEntry[inner.list] = parts.refused
    refused.push(outerEntry)
    if (parts.rest.length > 0) rest.push({ ...(entry as AnyBody), [names]: parts.rest })
  }
  return { rest, refused }
}

function placeOf(
  level: Pick<ResponseLevel, 'subject'>,
  entry: unknown,
  outer: Place,
  part: RequestPart,
): Place {
  if (level.subject === 'topic') return { ...outer, topic: topicOfEntry(entry, part.findTopicName) }
  if (level.subject === 'partition') return { ...outer, partition: partitionOfEntry(entry) }
  return outer
}

function covers(part: RequestPart, place: Place): boolean {
  if (part.topic !== undefined && part.topic !== place.topic) return false
  return part.partition === undefined || part.partition === place.partition
}

/**
 * Builds the entry of the response for one entry of the request, such as a partition. `template` contains
 * the error.
 */
function entryFor(level: ResponseLevel, entry: unknown, template: AnyBody): Record<string, unknown> {
  const result: Record<string, unknown> = { ...template }
  for (const { request, response } of level.names!.keys)
    result[response] = request === null ? entry : (entry as AnyBody)[request]
  return result
}

/**
 * Builds a response, or an entry of a list in it, that has the error and is otherwise empty. Text fields that
 * the request also has are copied from the request.
 */
function blank(fields: Fields, error: string | undefined, request: AnyBody, refusal: ResponseError): AnyBody {
  const { version } = refusal.shape
  const body: Record<string, unknown> = {}
  for (const [name, field] of Object.entries(fields)) {
    const isRepeated = field.kind === 'string' && typeof request[name] === 'string'
    if (isRepeated) body[name] = request[name]
    else if (!field.omittable) body[name] = nothingIn(field, version)
  }
  return { ...body, ...errorIn(fields, error, refusal) }
}

function errorIn(fields: Fields, error: string | undefined, { code, text }: ResponseError): AnyBody {
  if (error === undefined) return {}
  return { [error]: code, ...(fields[MESSAGE_FIELD] && { [MESSAGE_FIELD]: text }) }
}

/**
 * Returns the empty value for a required field, such as an empty string. For an int32 or int64, this is −1,
 * as in Kafka.
 */
function nothingIn(field: AnyField, version: number): unknown {
  if (version >= field.nullableFrom) return null
  switch (field.kind) {
    case 'string':
      return ''
    case 'bool':
      return false
    case 'int32':
    case 'int64':
      return -1
    case 'array':
      return []
    case 'struct':
      return Object.fromEntries(
        Object.entries(field.fields!)
          .filter(([, inner]) => !inner.omittable)
          .map(([name, inner]) => [name, nothingIn(inner, version)]),
      )
    default:
      return field.fallback
  }
}
