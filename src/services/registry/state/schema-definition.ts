/** The definition of a schema: all that its id stands for. */
import { formatGuid } from '../../../schemas/wire-format.ts'
import { fingerprint } from '../../../security/hashes.ts'
import { guidInputOf, readMetadata, readRuleSet, type SchemaAnnotations } from './annotations.ts'
import { RegistryError } from './errors.ts'
import { int32, type JsonFields, listOf, object, optional, text, unlessEmpty } from './fields.ts'

/** The fields have the names and the order of Confluent's JSON. */
export interface SchemaDefinition extends SchemaAnnotations {
  /** A stored schema may have a format that this build does not know. */
  readonly schemaType: string
  readonly references?: readonly SchemaReference[] | undefined
  readonly schema: string
}

export interface SchemaReference {
  /** The name by which the text of the schema refers to it. */
  readonly name: string
  /** Without a context, it is in that of the schema. */
  readonly subject: string
  readonly version: number
}

/** The number that stands for the latest version. */
export const LATEST_VERSION = -1

/** Reads a definition from a request or a record. Its `schema` is empty if there is none. */
export function readDefinition(fields: JsonFields): SchemaDefinition {
  return {
    schemaType: optional(fields, 'schemaType', text) ?? 'AVRO',
    references: unlessEmpty(optional(fields, 'references', listOf(readReference))),
    metadata: optional(fields, 'metadata', readMetadata),
    ruleSet: optional(fields, 'ruleSet', readRuleSet),
    schema: optional(fields, 'schema', text) ?? '',
  }
}

function readReference(value: unknown, place: string): SchemaReference {
  const fields = object(value, place)
  const [name, subject] = [optional(fields, 'name', text), optional(fields, 'subject', text)]
  const version = optional(fields, 'version', int32)
  if (name !== undefined && subject !== undefined && version !== undefined) return { name, subject, version }
  throw new RegistryError('INVALID_SCHEMA', 'each reference requires a name, a subject and a version')
}

/**
 * Returns the GUID that Confluent's registry has for a schema. It is an MD5, so two schemas may share one.
 */
export function guidOf(definition: SchemaDefinition): string {
  const { schema, references, metadata, ruleSet } = definition
  if (!references && !metadata && !ruleSet) return formatGuid(fingerprint('md5', schema))
  const ofReferences = (references ?? []).flatMap(({ name, subject, version }) => {
    const number = Buffer.allocUnsafe(4)
    number.writeInt32BE(version)
    return [Buffer.from(name + subject), number]
  })
  const parts = [Buffer.from(schema), ...ofReferences, Buffer.from(guidInputOf(definition))]
  return formatGuid(fingerprint('md5', Buffer.concat(parts)))
}

export function isSameDefinition(a: SchemaDefinition, b: SchemaDefinition): boolean {
  return a.schema === b.schema && a.schemaType === b.schemaType && isSameJson(besideText(a), besideText(b))
}

/** Returns about the bytes of memory that a definition takes. */
export function definitionBytesOf(definition: SchemaDefinition): number {
  const beside = besideText(definition)
  // One character beyond Latin-1 makes V8 store the whole text with two bytes for each.
  const width = /[\u0100-\uffff]/.test(definition.schema) ? 2 : 1
  return width * definition.schema.length + (beside.some(Boolean) ? 4 * JSON.stringify(beside).length : 0)
}

export function isSameJson(a: unknown, b: unknown): boolean {
  return a === b || JSON.stringify(a) === JSON.stringify(b)
}

function besideText({ references, metadata, ruleSet }: SchemaDefinition): unknown[] {
  return [references, metadata, ruleSet]
}
