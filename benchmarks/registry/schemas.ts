/** Makes the schemas of the benchmark. All revisions of a schema are compatible with each other. */

const FIELDS = Array.from({ length: 20 }, (_, index) => `field${index}`)

/** Each function returns a schema with 20 fields, and one more that only this revision has. */
export const formats = {
  Avro(name: string, revision: number) {
    const fields = [...FIELDS, `extra${revision}`].map(field => ({
      name: field,
      type: ['null', 'string'],
      default: null,
    }))
    return { schema: JSON.stringify({ type: 'record', name, fields }) }
  },

  'JSON Schema'(name: string, revision: number) {
    const fields = Object.fromEntries(FIELDS.map(field => [field, { type: 'string', maxLength: 100 }]))
    // Only a property that allows everything can be added and removed in both directions.
    const properties = { ...fields, [`extra${revision}`]: {} }
    return { schemaType: 'JSON', schema: JSON.stringify({ title: name, type: 'object', properties }) }
  },

  Protobuf(name: string, revision: number) {
    const fields = FIELDS.map((field, index) => `string ${field} = ${index + 1};`).join(' ')
    const extra = `string extra${revision} = ${100 + revision};`
    return { schemaType: 'PROTOBUF', schema: `syntax = "proto3"; message ${name} { ${fields} ${extra} }` }
  },
}
