/**
 * The state of the registry: what the records of `_schemas` amount to. Pure.
 *
 *     subject ─► versions ─► schema ◄─ context and id
 *                              ▲ └───► definition, which equal schemas share
 *                            GUID
 *
 * Invariants:
 * - Only `apply` changes the state, except that ids can be skipped. It parses no schema, and demands no order
 *   that compaction could destroy. So the state is the same after any compaction.
 * - A schema exists while a version has it, even a soft-deleted one. Its id never means another one
 * meanwhile.
 * - `nextId` is above every id that a record has ever had, and above those of records that were lost.
 */

import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import { addToSet, adjustCount, deleteNested } from '../../../base/collections/maps.ts'
import { partitionPoint, SortedSet } from '../../../base/collections/sorted-set.ts'
import { jumpFrom } from '../../../base/counter-jump.ts'
import type { RegistryMode, ScopeConfig } from './config.ts'
import type { JsonFields } from './fields.ts'
import {
  formatRegistryKey,
  parseFields,
  type RegistryKey,
  type RegistryRecord,
  readRegistryKey,
  registryValues,
} from './records.ts'
import { definitionBytesOf, guidOf, isSameDefinition, type SchemaDefinition } from './schema-definition.ts'
import { ANY_CONTEXT, contextOf, isWithin, qualifySubject } from './subjects.ts'

export interface StoredSchema {
  readonly context: string
  readonly id: number
  readonly guid: string
  readonly definition: SchemaDefinition
  /** In the order of their subjects and numbers. Never empty. */
  readonly versions: readonly SubjectVersion[]
}

export interface SubjectVersion {
  readonly subject: string
  readonly version: number
  readonly schema: StoredSchema
  /** The record that has soft-deleted it: its own, or one for its whole subject. */
  readonly deletion: 'version' | 'subject' | undefined
  readonly timestamp: number
  /** Offset of the last record that has changed it. */
  readonly offset: number
}

/** A record of the log. One without a key only takes up its offset. */
export interface LoggedText {
  readonly offset: number
  readonly timestamp: number
  readonly key: string | null
  readonly value: string | null
  /** Whether it stands for records that the log has lost. */
  readonly isLoss?: boolean | undefined
}

type Mutable<T> = { -readonly [Name in keyof T]: T[Name] }

/** Memory for a version or a setting in the maps, beside its texts. */
export const REGISTRY_ENTRY_BYTES = 500
/** After a restore or a forced recovery, offsets jump by more than this. Compaction leaves no such gap. */
const LOSS_OFFSETS = 500_000_000
/** No registry has deleted more schemas between two records of ids. */
const COMPACTED_IDS_MAX = 1_000_000
export const INT32_MAX = 2 ** 31 - 1
const SKIPPED_MAX = 10
const NONE: readonly never[] = []

export class RegistryState {
  /** The offset of the next record. */
  end = 0
  /** About the memory that the state takes. */
  bytes = 0
  readonly subjects = new SortedSet()
  /** The contexts that records have declared. */
  readonly contexts = new SortedSet()
  readonly configs = new LongKeyMap<ScopeConfig>()
  readonly modes = new LongKeyMap<RegistryMode>()
  /** The highest id that each context has had. The entry for `ANY_CONTEXT` counts for all of them. */
  readonly highestIds: Map<string, number>
  /** The same, as far as a record of its own has it. */
  readonly savedIds = new Map<string, number>()
  /** Whether `highestIds` has some that no record of this log may have after a compaction. */
  hasUnsavedIds: boolean
  /** The offsets of the records of schemas that cannot be read, by their keys. Their ids are unknown. */
  readonly broken = new LongKeyMap<number>()
  /** The offsets of the first records that have had no effect, by their keys, until these get a new one. */
  readonly skipped = new LongKeyMap<number>()
  /** The versions that are soft-deleted. */
  readonly deleted = new Set<SubjectVersion>()
  readonly #versions = new LongKeyMap<SubjectVersion[]>()
  readonly #byId = new Map<string, Map<number, StoredSchema>>()
  readonly #byGuid = new Map<string, StoredSchema[]>()
  readonly #referrers = new LongKeyMap<Set<StoredSchema>>()
  readonly #liveVersions = new LongKeyMap<number>()
  /** Other spellings of a key than ours, for which the log has records. */
  readonly #spellings = new LongKeyMap<Set<string>>()
  /** The number of offsets whose records were applied, or lie before a record of ids or a loss. */
  #knownOffsets = 0

  /** `highestIds` are those of an earlier topic, which clients may still have in their caches. */
  constructor(highestIds: ReadonlyMap<string, number> = new Map()) {
    this.highestIds = new Map(highestIds)
    this.hasUnsavedIds = highestIds.size > 0
  }

  /** Returns the versions of a subject in their order, with the soft-deleted ones. */
  versionsOf(subject: string): readonly SubjectVersion[] {
    return this.#versions.get(subject) ?? NONE
  }

  findVersion(subject: string, version: number): SubjectVersion | undefined {
    const versions = this.versionsOf(subject)
    const found = versions[placeOf(versions, { subject, version })]
    return found?.version === version ? found : undefined
  }

  findById(context: string, id: number): StoredSchema | undefined {
    return this.#byId.get(context)?.get(id)
  }

  /** Returns the schemas with a GUID, in the order of their contexts and ids. */
  findByGuid(guid: string): readonly StoredSchema[] {
    return this.#byGuid.get(guid) ?? NONE
  }

  /** Returns the schemas of a context that have a definition. Only an import makes that more than one. */
  findByDefinition(context: string, definition: SchemaDefinition): StoredSchema[] {
    return this.findByGuid(guidOf(definition)).filter(
      one => one.context === context && isSameDefinition(one.definition, definition),
    )
  }

  /** Returns the schemas that refer to a version. */
  referrersOf({ subject, version }: SubjectVersion): Iterable<StoredSchema> {
    return this.#referrers.get(`${version} ${subject}`) ?? NONE
  }

  /** Returns how many versions are not deleted, in one context or in all. */
  countLive(context?: string): number {
    if (context !== undefined) return this.#liveVersions.get(context) ?? 0
    return [...this.#liveVersions.values()].reduce((sum, count) => sum + count, 0)
  }

  nextId(context: string): number {
    return 1 + Math.max(this.highestIds.get(context) ?? 0, this.highestIds.get(ANY_CONTEXT) ?? 0)
  }

  /** Returns whether an id that no schema has may have belonged to one that was deleted or lost. */
  mayHaveHad(context: string, id: number): boolean {
    const ids = this.hasUnsavedIds ? this.highestIds : this.savedIds
    return id <= Math.max(ids.get(context) ?? 0, ids.get(ANY_CONTEXT) ?? 0)
  }

  /** Skips the ids that an unknown number of lost records may have had. */
  jumpIds(wallMs: number): void {
    this.hasUnsavedIds = true
    this.highestIds.set(ANY_CONTEXT, jumpFrom(Math.max(0, ...this.highestIds.values()), wallMs, 1))
  }

  /**
   * Skips an id for each record that compaction has removed since the last record of ids. Another registry
   * writes no such record before a hard delete.
   */
  skipCompactedIds(): void {
    const count = Math.min(this.end - this.#knownOffsets, COMPACTED_IDS_MAX)
    if (count === 0) return
    this.hasUnsavedIds = true
    this.#knownOffsets = this.end
    this.#trackId(ANY_CONTEXT, 0)
    for (const [context, id] of this.highestIds) this.#trackId(context, Math.min(id + count, INT32_MAX))
  }

  /** Returns the tombstones that remove a key for good: one for each of its spellings. */
  tombstonesOf(key: RegistryKey): RegistryRecord[] {
    const ours = formatRegistryKey(key)
    return [ours, ...(this.#spellings.get(ours) ?? NONE)].map(key => ({ key, value: null }))
  }

  /** Applies the next record. Returns why it was skipped, if it should have had an effect. */
  apply(record: LoggedText): string | undefined {
    const reason = this.#apply(record)
    if (record.key !== null) this.skipped.delete(record.key)
    if (reason && this.skipped.size < SKIPPED_MAX) this.skipped.set(record.key!, record.offset)
    return reason
  }

  #apply(record: LoggedText): string | undefined {
    if (record.isLoss || record.offset - this.end > LOSS_OFFSETS) {
      this.jumpIds(record.timestamp)
      this.#knownOffsets = record.offset
    }
    this.#knownOffsets++
    this.end = record.offset + 1
    if (record.key === null) return undefined
    this.broken.delete(record.key)
    let fields: JsonFields | undefined
    try {
      fields = parseFields(record.key)
      const key = readRegistryKey(fields)
      if (!key) return undefined
      this.#trackSpelling(formatRegistryKey(key), record.key, record.value !== null)
      return this.#change(key, record.value === null ? undefined : parseFields(record.value), record)
    } catch (error) {
      if (record.value === null) return undefined
      if (fields?.keytype === 'SCHEMA') this.broken.set(record.key, record.offset)
      return (error as Error).message
    }
  }

  /** Throws before it has changed anything, if the value is broken. */
  #change(key: RegistryKey, value: JsonFields | undefined, record: LoggedText): string | undefined {
    switch (key.keytype) {
      case 'SCHEMA':
        if (value) return this.#put(key, registryValues.schema(value), record)
        return void this.#remove(this.findVersion(key.subject, key.version))
      case 'DELETE_SUBJECT':
        return void (
          value && this.#deleteSubject(key.subject, registryValues.deleteSubject(value), record.offset)
        )
      case 'CLEAR_SUBJECT':
        for (const version of value ? this.deleted : NONE)
          if (isWithin(version.subject, key.subject)) this.#remove(version)
        return undefined
      case 'CONFIG':
        return void this.#set(this.configs, key.subject, value && registryValues.config(value))
      case 'MODE':
        return void this.#set(this.modes, key.subject, value && registryValues.mode(value))
      case 'CONTEXT':
        return void (value ? this.contexts.add(key.context) : this.contexts.delete(key.context))
      case 'NOOP':
        this.savedIds.clear()
        if (value) this.#knownOffsets = this.end
        for (const [context, id] of value ? registryValues.ids(value) : NONE) {
          this.savedIds.set(context, id)
          this.#trackId(context, id)
        }
        this.hasUnsavedIds &&= [...this.highestIds].some(
          ([context, id]) => id > (this.savedIds.get(context) ?? 0),
        )
        return undefined
    }
  }

  #put(
    { subject, version: number }: RegistryKey & { keytype: 'SCHEMA' },
    { id, definition, isDeleted }: ReturnType<typeof registryValues.schema>,
    { offset, timestamp }: LoggedText,
  ): string | undefined {
    const context = contextOf(subject)
    const known = this.findById(context, id)
    // Two registries have taken writes at once. Confluent's also keeps the first.
    if (known && known.definition.schema !== definition.schema)
      return `the id ${id} already belongs to another schema`
    this.#remove(this.findVersion(subject, number))
    const schema = this.findById(context, id) ?? this.#addSchema(context, id, definition)
    const version: SubjectVersion = {
      subject,
      version: number,
      schema,
      deletion: isDeleted ? 'version' : undefined,
      timestamp,
      offset,
    }
    const versions = this.#versions.get(subject)
    if (versions) insert(versions, version)
    else {
      this.#versions.set(subject, [version])
      this.subjects.add(subject)
    }
    // An array that has grown has room for seventeen, and most schemas have one version.
    if (schema.versions.length > 0) insert(schema.versions as SubjectVersion[], version)
    else Object.assign(schema, { versions: [version] })
    this.#count(version, 1)
    return undefined
  }

  #remove(version: SubjectVersion | undefined): void {
    if (!version) return
    const { subject, schema } = version
    const versions = this.#versions.get(subject)!
    for (const list of [versions, schema.versions as SubjectVersion[]]) list.splice(placeOf(list, version), 1)
    this.#count(version, -1)
    if (schema.versions.length === 0) this.#removeSchema(schema)
    if (versions.length > 0) return
    this.#versions.delete(subject)
    this.subjects.delete(subject)
  }

  #deleteSubject(subject: string, lastVersion: number, offset: number): void {
    for (const version of this.versionsOf(subject) as Mutable<SubjectVersion>[]) {
      if (version.deletion || version.version > lastVersion) continue
      this.#count(version, -1)
      Object.assign(version, { deletion: 'subject', offset })
      this.#count(version, 1)
    }
  }

  /** Adds a version to the totals, or takes it out. */
  #count(version: SubjectVersion, sign: 1 | -1): void {
    const { context } = version.schema
    this.bytes += sign * (REGISTRY_ENTRY_BYTES + version.subject.length)
    if (version.deletion) return void (sign > 0 ? this.deleted.add(version) : this.deleted.delete(version))
    adjustCount(this.#liveVersions, context, sign)
  }

  #addSchema(context: string, id: number, wanted: SchemaDefinition): StoredSchema {
    const guid = guidOf(wanted)
    const namesakes = this.findByGuid(guid)
    const equal = namesakes.find(one => isSameDefinition(one.definition, wanted))
    const schema = { context, id, guid, definition: equal?.definition ?? wanted, versions: [] }
    const at = partitionPoint(namesakes, one => (compare(one.context, context) || one.id - id) < 0)
    this.#byGuid.set(guid, namesakes.toSpliced(at, 0, schema))
    this.#byId.set(context, (this.#byId.get(context) ?? new Map()).set(id, schema))
    for (const target of targetsOf(schema)) addToSet(this.#referrers, target, schema)
    this.#trackId(context, id)
    this.bytes += definitionBytesOf(wanted)
    return schema
  }

  #removeSchema(schema: StoredSchema): void {
    const { context, id, guid } = schema
    const others = this.findByGuid(guid).filter(one => one !== schema)
    if (others.length > 0) this.#byGuid.set(guid, others)
    else this.#byGuid.delete(guid)
    deleteNested(this.#byId, context, id)
    for (const target of targetsOf(schema)) deleteNested(this.#referrers, target, schema)
    this.bytes -= definitionBytesOf(schema.definition)
  }

  #trackId(context: string, id: number): void {
    this.highestIds.set(context, Math.max(id, this.highestIds.get(context) ?? 0))
  }

  #set<Value>(map: Map<string, Value>, scope: string, value: Value | undefined): void {
    this.bytes += settingBytesOf(scope, value) - settingBytesOf(scope, map.get(scope))
    if (value) map.set(scope, value)
    else map.delete(scope)
  }

  #trackSpelling(ours: string, spelling: string, hasValue: boolean): void {
    if (spelling === ours) return
    if (hasValue) addToSet(this.#spellings, ours, spelling)
    else deleteNested(this.#spellings, ours, spelling)
  }
}

/** Returns about the memory that the config or the mode of a scope takes. */
export function settingBytesOf(scope: string, value: unknown): number {
  return value ? REGISTRY_ENTRY_BYTES + scope.length + 4 * JSON.stringify(value).length : 0
}

/** Returns the versions of a schema that a subject has. */
export function versionsIn({ versions }: StoredSchema, subject: string): readonly SubjectVersion[] {
  return versions.slice(
    placeOf(versions, { subject, version: -Infinity }),
    placeOf(versions, { subject, version: Infinity }),
  )
}

function placeOf(
  versions: readonly SubjectVersion[],
  { subject, version }: Pick<SubjectVersion, 'subject' | 'version'>,
): number {
  return partitionPoint(versions, one => (compare(one.subject, subject) || one.version - version) < 0)
}

function insert(versions: SubjectVersion[], version: SubjectVersion): void {
  versions.splice(placeOf(versions, version), 0, version)
}

function compare(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1
}

function targetsOf({ context, definition }: StoredSchema): string[] {
  return (definition.references ?? NONE).map(
    ({ subject, version }) => `${version} ${qualifySubject(subject, context)}`,
  )
}
