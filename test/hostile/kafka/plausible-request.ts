/**
 * Builds a request of any API from its schema. The values follow from the names of the fields, and name the
 * state that `large-state.ts` creates, so that a handler does its real work. Resources are numbered, and the
 * one with number 0 is the largest of its kind. A field with an unknown name gets its default.
 */
import { buildBatch } from '../../../src/protocol/record.ts'
import {
  type AnyApi,
  type AnyField,
  type Fields,
  hasVersion,
  ZERO_UUID,
} from '../../../src/protocol/schema.ts'

/** How a request differs from the plausible one. Paths look like `topics.partitions`. */
export interface Variation {
  /** The lengths of arrays by path. Other arrays have one entry. */
  readonly lengths?: Readonly<Record<string, number>>
  /** Whether the entries of an array are all the same. Otherwise they name the resources 0, 1, 2 … */
  readonly repeats?: boolean
  /** Returns another value for a field of the entry with this number, or undefined. */
  readonly replace?: (path: string, field: AnyField, index: number) => unknown
}

const BATCH = buildBatch([{ key: 'k', value: 'v', timestamp: Date.now() }])

/** The first pattern that matches `Api.path` decides. */
const VALUES: readonly (readonly [RegExp, (index: number, api: string) => unknown])[] = [
  [
    /^Produce\.transactionalId|clusterId|Regex$|Pattern$|serverAssignor|\.(ownerPrincipal\w+|match)$/,
    () => null,
  ],
  [/Acls.*(Name|principal|host)Filter$/, () => null],
  [/Acls.*\.resourceName$/, index => `other-${index}`],
  [/^CreateAcls.*(operation|permissionType|PatternType)$/, () => 3],
  [/Acls.*(TypeFilter|operation|permissionType)$/, () => 1],
  [/^(Txn)?Offset(Commit|Delete)\.groupId$/, () => 'classic-1'],
  [/\.principal$/, index => `User:user-${index}`],
  [/\.principalType$/, () => 'User'],
  [/\.host$/, () => '*'],
  [/(principal|entity)Name$|Scram.*\.name$|^RevokeUsers\.users$|AccessKey\.user$/, index => `user-${index}`],
  [/entityType$/, () => 'user'],
  [/ops\.key$/, () => 'producer_byte_rate'],
  [/ops\.value$/, () => 1e9],
  [/onfigs\.(name|key)$|configurationKeys$/, index => `retention.ms${index || ''}`],
  [/onfigs\.value$/, () => '86400000'],
  [/\.(groupIds?|groups|groupsNames|coordinatorKeys)$/, (index, api) => `${groupTypeOf(api)}-${index}`],
  [/ransactionalIds?$/, index => `transaction-${index}`],
  [/^JoinGroup\.memberId|Offset.*\.memberId$|rackId$/, () => ''],
  [/^(Join|Leave)Group.*groupInstanceId$|memberId$/, index => `member-${index}`],
  [/\.(groupI|i)nstanceId$/, () => null],
  [/^CreateTopics\.topics\.name$/, index => `new-${index}`],
  [/\.(name|topic|resourceName|\w*[tT]opicNames?|\w*Topics)$/, index => `topic-${index}`],
  [/\.(partitions?|partitionIndex(es)?|index)$/, index => index],
  [/\.(acks|replicaId|currentLeaderEpoch|generationIdOrMemberEpoch)$/, () => -1],
  [
    /\.(numPartitions|replicationFactor|brokerIds|replicas|mechanism|minBytes|timestamp|generationId)$/,
    () => 1,
  ],
  [/\.(resourceTypes?|matchType|count)$/, () => 2],
  [/(session|transaction)TimeoutMs$/, () => 900_000],
  [/\.(rebalanceT|t)imeoutMs$/, () => 30_000],
  [/[mM]axBytes$|maxRecords$|batchSize$/, () => 1 << 20],
  [/\.iterations$/, () => 4_096],
  [/\.include\w+$/, () => true],
  [/allowAutoTopicCreation$/, () => false],
]

/** Arrays that would narrow a request, or make it invalid, and those that must be null. */
const EMPTY =
  /Filters?$|configurationKeys$|forgotten|acknowledgementBatches$|^CreateTopics.*assignments$|deletions$|Tasks$|Heartbeat\.topicPartitions$|subtopologies\.(?!sourceTopics|nodes)\w+$/
const NULL = /^CreatePartitions.*assignments$|\.task\w*Offsets$|\.(cursor|keys)$/

const groupTypeOf = (api: string) => /Share|Consumer|Streams/.exec(api)?.[0].toLowerCase() ?? 'classic'

/** Yields the fields of a struct at all depths, with their paths. An array is followed by its element. */
export function* fieldsOf(fields: Fields, version: number, prefix = ''): Generator<[string, AnyField]> {
  for (const [name, field] of Object.entries(fields)) {
    if (!hasVersion(field, version)) continue
    yield [prefix + name, field]
    if (field.element) yield [prefix + name, field.element]
    yield* fieldsOf((field.element ?? field).fields ?? {}, version, `${prefix}${name}.`)
  }
}

export function plausibleRequest(
  api: AnyApi,
  version: number,
  topicIds: readonly string[],
  { lengths = {}, repeats = false, replace }: Variation = {},
): Record<string, unknown> {
  type Build = (index: number) => unknown
  const struct = (fields: Fields, prefix: string) => {
    const members = Object.entries(fields)
      .filter(([, field]) => hasVersion(field, version))
      .map(([name, field]) => [name, compile(field, prefix + name)] as const)
    return (index: number) => Object.fromEntries(members.map(([name, build]) => [name, build(index)]))
  }
  const compile = (field: AnyField, path: string): Build => {
    const build = plausible(field, path)
    return index => {
      const value = replace?.(path, field, index)
      return value === undefined ? build(index) : value
    }
  }
  const plausible = (field: AnyField, path: string): Build => {
    const name = `${api.name}.${path}`
    const isVaried = Object.keys(lengths).some(varied => `${varied}.`.startsWith(`${path}.`))
    if (!isVaried && NULL.test(name) && version >= field.nullableFrom) return () => null
    if (field.fields) return struct(field.fields, `${path}.`)
    if (field.element) {
      const build = compile(field.element, path)
      const length = lengths[path] ?? (!isVaried && EMPTY.test(name) ? 0 : 1)
      // The entity of a quota is a list, but identifies the entry that contains it.
      if (length === 1) return index => [build(path.endsWith('.entity') ? index : 0)]
      return () => (repeats ? new Array(length).fill(build(0)) : Array.from({ length }, (_, i) => build(i)))
    }
    if (field.kind === 'records') return () => BATCH
    if (field.kind === 'bytes') return () => Buffer.alloc(32, 1)
    if (field.kind === 'uuid') {
      if (!path.endsWith('topicId') || /^(Metadata|DeleteTopics)/.test(name)) return () => ZERO_UUID
      return index => topicIds[index] ?? `${String(index).padStart(21, 'x')}A`
    }
    const type = field.kind === 'string' ? 'string' : typeof field.fallback
    const fits = (value: unknown) => (value === null ? version >= field.nullableFrom : typeof value === type)
    const known = VALUES.find(([pattern, build]) => pattern.test(name) && fits(build(0, api.name)))?.[1]
    if (known) return index => known(index, api.name)
    return index => (field.kind === 'string' ? `text-${index}` : field.fallback)
  }
  return struct(api.request.fields, '')(0)
}
