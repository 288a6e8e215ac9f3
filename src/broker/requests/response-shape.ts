/**
 * Determines from an API's schema where its response reports errors. This can be at the top, or in the
 * entries of nested lists, such as topics and their partitions.
 *
 * A list in the response corresponds to a list in the request if their entries have a common field. If the
 * entries in the request are plain values, such as group names or partition numbers, the entries in the
 * response need only have a field of the same type. If a list in the response corresponds to no list in the
 * request, the broker chooses its entries.
 */
import { type AnyApi, type AnyField, type Fields, hasVersion } from '../../protocol/schema.ts'

/** The fields in which one version of a response reports errors. */
export interface ResponseShape {
  readonly version: number
  /** The top-level fields that the response has in this `version`. Fields of other versions are left out. */
  readonly fields: Fields
  /** The name of the top-level field with the error code, if there is one. */
  readonly error: string | undefined
  /** The nested lists that report errors, outermost first. */
  readonly levels: readonly ResponseLevel[]
  /**
   * Whether the response also has other top-level lists, such as the brokers in a Metadata response. If so,
   * the request must be handled even if all its entries get an error, because the broker fills these lists.
   */
  readonly hasOtherLists: boolean
}

/** A list in the response whose entries can have errors. */
export interface ResponseLevel {
  /** The field of the response that contains the list. */
  readonly list: string
  readonly fields: Fields
  readonly error: string | undefined
  readonly names: RequestList | undefined
  readonly subject: 'topic' | 'partition' | 'other'
}

/**
 * The list in the request that corresponds to a list in the response. For each entry of the request, such as
 * a partition, the response has an entry with the result.
 */
export interface RequestList {
  readonly list: string
  /**
   * The fields that identify an entry. They have the same value in the request and in the response. `request`
   * is null if the entry in the request is a plain value.
   */
  readonly keys: readonly { readonly request: string | null; readonly response: string }[]
}

type Body = Readonly<Record<string, unknown>>

const ERROR_FIELDS = ['errorCode', 'partitionErrorCode']
/**
 * The names of fields that can contain a partition number, in order of preference. `index` is the last,
 * because it may also mean something else.
 */
const PARTITION_FIELDS = ['partitionIndex', 'partition', 'partitionId', 'index']
const TOPIC_FIELDS = ['topic', 'topicName', 'topicId', 'resourceName']
export const MESSAGE_FIELD = 'errorMessage'

/**
 * Determines in which fields one version of an API's response reports errors. The caller may cache the
 * result.
 */
export function responseShape(api: AnyApi, version: number): ResponseShape {
  const fields = present(api.response.fields, version)
  const levels = findLevels(present(api.request.fields, version), fields, version)
  const isMore = ([name, field]: [string, AnyField]) =>
    field.kind === 'array' && !field.omittable && name !== levels[0]?.list
  return {
    version,
    fields,
    error: errorFieldOf(fields),
    levels,
    hasOtherLists: levels.length > 0 && Object.entries(fields).some(isMore),
  }
}

/** Returns the partition number in an entry of a request or response. */
export function partitionOfEntry(entry: unknown): number | undefined {
  if (typeof entry === 'number') return entry
  const name = PARTITION_FIELDS.find(field => field in (entry as object))
  return name === undefined ? undefined : (entry as Record<string, number>)[name]
}

const TOPIC_RESOURCE = 2

/**
 * Returns the name of the topic in an entry. The entry can contain the topic's name or id, or be a config
 * resource.
 */
export function topicOfEntry(entry: unknown, findName: (topicId: string) => string | undefined) {
  if (typeof entry === 'string') return entry
  const { topic, topicName, name, topicId, resourceType, resourceName } = entry as Record<string, unknown>
  if (resourceName !== undefined)
    return resourceType === TOPIC_RESOURCE ? (resourceName as string) : undefined
  const known = topic || topicName || name
  if (known) return known as string
  return typeof topicId === 'string' ? findName(topicId) : undefined
}

/** Returns the first entry of the outermost list that has an error, in itself or in one of its own lists. */
export function findFailed(
  body: Body,
  [level, ...inner]: readonly ResponseLevel[],
  code: number,
): Body | undefined {
  const entries = level && body[level.list]
  if (!Array.isArray(entries)) return undefined
  return entries.find(entry => entry[level!.error ?? ''] === code || findFailed(entry, inner, code))
}

function findLevels(request: Fields | undefined, response: Fields, version: number): ResponseLevel[] {
  for (const [list, field] of Object.entries(response)) {
    if (field.kind !== 'array' || field.element?.kind !== 'struct') continue
    const fields = present(field.element.fields!, version)
    const named = findNames(request ?? {}, fields, version)
    const inner = findLevels(named?.fields, fields, version)
    const error = errorFieldOf(fields)
    if (error === undefined && inner.length === 0) continue
    const names = named && { list: named.list, keys: named.keys }
    return [{ list, fields, error, names, subject: subjectOf(fields, [list, named?.list]) }, ...inner]
  }
  return []
}

function findNames(
  request: Fields,
  response: Fields,
  version: number,
): (RequestList & { fields: Fields | undefined }) | undefined {
  for (const [list, { kind, element }] of Object.entries(request)) {
    if (kind !== 'array') continue
    const fields = element!.kind === 'struct' ? present(element!.fields!, version) : undefined
    const keys = fields ? sharedKeys(fields, response) : plainKey(element!, response)
    if (keys.length > 0) return { list, keys, fields }
  }
  return undefined
}

/**
 * Returns the fields that the entries in the request and in the response have in common. The field with the
 * partition number counts as common even if the request and the response use different names for it.
 */
function sharedKeys(request: Fields, response: Fields): RequestList['keys'] {
  const keys = Object.entries(response)
    .filter(([name, field]) => request[name] && isRepeated(request[name], field))
    .map(([name]) => ({ request: name, response: name }))
  const [inRequest, inResponse] = [request, response].map(fields =>
    PARTITION_FIELDS.find(name => name in fields),
  )
  if (inRequest !== undefined && inResponse !== undefined && inRequest !== inResponse)
    keys.push({ request: inRequest, response: inResponse })
  return keys
}

/**
 * Returns whether a field identifies an entry. The response copies the value of such a field from the
 * request. Names and ids always identify an entry. A number does so only if it is required in both the
 * request and the response, because an optional number may be a result.
 */
function isRepeated(requested: AnyField, returned: AnyField): boolean {
  if (requested.kind !== returned.kind) return false
  if (returned.kind === 'string' || returned.kind === 'uuid') return true
  if (returned.kind === 'array') return isAlike(requested.element!, returned.element!)
  return isNumber(returned) && !returned.omittable && !requested.omittable
}

function isAlike(one: AnyField, other: AnyField): boolean {
  if (one.kind !== 'struct' || other.kind !== 'struct') return false
  const names = Object.keys(one.fields!)
  return names.length === Object.keys(other.fields!).length && names.every(name => name in other.fields!)
}

function plainKey(element: AnyField, response: Fields): RequestList['keys'] {
  const first = Object.entries(response).find(
    ([name, { kind }]) => kind === element.kind && name !== MESSAGE_FIELD,
  )
  return first ? [{ request: null, response: first[0] }] : []
}

function subjectOf(fields: Fields, lists: readonly (string | undefined)[]): ResponseLevel['subject'] {
  if (PARTITION_FIELDS.some(name => fields[name]?.kind === 'int32')) return 'partition'
  const isList = lists.some(list => list !== undefined && /topic/i.test(list))
  return TOPIC_FIELDS.some(name => name in fields) || (isList && 'name' in fields) ? 'topic' : 'other'
}

function errorFieldOf(fields: Fields): string | undefined {
  return ERROR_FIELDS.find(name => fields[name]?.kind === 'int16')
}

function isNumber({ kind }: AnyField): boolean {
  return kind === 'int8' || kind === 'int16' || kind === 'int32' || kind === 'int64'
}

function present(fields: Fields, version: number): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([, field]) => hasVersion(field, version)))
}
