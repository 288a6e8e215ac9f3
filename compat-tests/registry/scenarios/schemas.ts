/** Builds the bodies of requests that carry a schema. */

export const avro = (schema: unknown) => ({ schema: JSON.stringify(schema) })

export const json = (schema: unknown) => ({ schemaType: 'JSON', schema: JSON.stringify(schema) })

export const protobuf = (text: string) => ({ schemaType: 'PROTOBUF', schema: `syntax = "proto3"; ${text}` })

export const record = (name: string, ...fields: object[]) => avro({ type: 'record', name, fields })

export const required = (name: string, type: unknown = 'int') => ({ name, type })

export const optional = (name: string) => ({ name, type: 'int', default: 0 })

/** Returns a record of Avro that is compatible with all its other revisions, in both directions. */
export const revision = (name: string, number: number) => record(name, optional(`field${number}`))

export const revisions = (name: string, count: number) =>
  Array.from({ length: count }, (_, index) => revision(name, index + 1))

/** Returns a schema with one more reference. */
export const referring = (
  schema: { schema: string; references?: object[] },
  name: string,
  subject: string,
  version = 1,
) => ({ ...schema, references: [...(schema.references ?? []), { name, subject, version }] })

export const rule = {
  name: 'positive',
  kind: 'CONDITION',
  mode: 'WRITE',
  type: 'CEL',
  expr: 'message.field1 > 0',
}
