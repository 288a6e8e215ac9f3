/**
 * Writes and reads the records of `_schemas`. They are those of Confluent's registry, byte for byte, and one
 * more that it ignores. docs/formats/schemas-topic.md lists them.
 *
 * Compaction compares keys as bytes, but other writers have spelled the same key in other ways. So a
 * `RegistryKey` has what a key means, and `formatRegistryKey` is our spelling of it.
 */
import { REGISTRY_MODES, type RegistryMode, readConfig, type ScopeConfig } from './config.ts'
import { flag, int32, type JsonFields, mapOf, object, optional, required, text, word } from './fields.ts'
import { readDefinition, type SchemaDefinition } from './schema-definition.ts'
import { qualifySubject } from './subjects.ts'

export type RegistryKey =
  | { readonly keytype: 'SCHEMA'; readonly subject: string; readonly version: number }
  | { readonly keytype: 'DELETE_SUBJECT' | 'CLEAR_SUBJECT' | 'CONFIG' | 'MODE'; readonly subject: string }
  | { readonly keytype: 'CONTEXT'; readonly context: string }
  /** The highest id of each context, which would otherwise be lost with the schema that has it. */
  | { readonly keytype: 'NOOP' }

/** A record to write. Its value is null in a tombstone. */
export interface RegistryRecord {
  readonly key: string
  readonly value: string | null
}

const TENANT = 'default'

/** Length above which a value keeps our spelling, because the other one may take long. No key has as much. */
const RESPELLED_MAX = 64 << 10

/** Returns JSON as Confluent spells it: both halves of an emoji are escaped, and escapes have capitals. */
function jsonText(value: object): string {
  const json = JSON.stringify(value)
  if (json.length > RESPELLED_MAX) return json
  return json.replace(/\\u(\w{4})|\\\\|([\ud800-\udfff])/g, (match, digits?: string, half?: string) => {
    const hex = digits ?? half?.charCodeAt(0).toString(16)
    return hex ? `\\u${hex.toUpperCase()}` : match
  })
}

export function formatRegistryKey(key: RegistryKey): string {
  const { keytype } = key
  if (keytype === 'NOOP') return jsonText({ keytype, magic: 0, loggerhead: 'ids' })
  if (keytype === 'CONTEXT') return jsonText({ keytype, tenant: TENANT, context: key.context, magic: 0 })
  if (keytype === 'SCHEMA') return jsonText({ keytype, subject: key.subject, version: key.version, magic: 1 })
  return jsonText({ keytype, subject: key.subject || undefined, magic: 0 })
}

function record(key: RegistryKey, value: object): RegistryRecord {
  return { key: formatRegistryKey(key), value: jsonText(value) }
}

export const registryRecords = {
  schema: (subject: string, version: number, id: number, definition: SchemaDefinition, deleted: boolean) =>
    record(
      { keytype: 'SCHEMA', subject, version },
      { subject, version, id, ...readDefinition({ ...definition }), deleted },
    ),
  /** Soft-deletes the versions up to `version`. */
  deleteSubject: (subject: string, version: number) =>
    record({ keytype: 'DELETE_SUBJECT', subject }, { subject, version }),
  /** Removes the soft-deleted versions of a scope. */
  clearSubject: (scope: string) =>
    record({ keytype: 'CLEAR_SUBJECT', subject: scope }, { subject: scope || undefined }),
  config: (scope: string, config: ScopeConfig) =>
    record({ keytype: 'CONFIG', subject: scope }, { subject: scope || undefined, ...config }),
  mode: (scope: string, mode: RegistryMode) =>
    record({ keytype: 'MODE', subject: scope }, { subject: scope || undefined, mode }),
  context: (context: string) => record({ keytype: 'CONTEXT', context }, { tenant: TENANT, context }),
  ids: (highest: ReadonlyMap<string, number>) =>
    record({ keytype: 'NOOP' }, { ids: Object.fromEntries(highest) }),
}

/**
 * Returns what a key means, or undefined if the registry has no use for its record. Throws if it is broken.
 */
export function readRegistryKey(fields: JsonFields): RegistryKey | undefined {
  const { keytype } = fields
  switch (keytype) {
    case 'SCHEMA':
      return {
        keytype,
        subject: qualifySubject(required(fields, 'subject', text)),
        version: required(fields, 'version', int32),
      }
    case 'DELETE_SUBJECT':
    case 'CLEAR_SUBJECT':
    case 'CONFIG':
    case 'MODE':
      return { keytype, subject: qualifySubject(optional(fields, 'subject', text) ?? '') }
    case 'CONTEXT':
      return { keytype, context: required(fields, 'context', text) }
    default:
      return keytype === 'NOOP' && fields.loggerhead === 'ids' ? { keytype } : undefined
  }
}

/** Reads the value of each type of key. These throw if it is broken. */
export const registryValues = {
  schema: (fields: JsonFields) => ({
    id: required(fields, 'id', int32),
    definition: { ...readDefinition(fields), schema: required(fields, 'schema', text) },
    isDeleted: optional(fields, 'deleted', flag) ?? false,
  }),
  deleteSubject: (fields: JsonFields) => required(fields, 'version', int32),
  config: readConfig,
  mode: (fields: JsonFields) => required(fields, 'mode', word(REGISTRY_MODES)),
  ids: (fields: JsonFields) => Object.entries(required(fields, 'ids', mapOf(int32))),
}

export function parseFields(json: string): JsonFields {
  return object(JSON.parse(json), 'it')
}
