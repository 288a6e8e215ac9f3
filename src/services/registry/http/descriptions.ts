/**
 * Schemas and versions in Confluent's JSON. A response has no field that Confluent's lacks, because old Java
 * clients fail on one.
 */
import { type RegistryView, resolveStored } from '../state/queries.ts'
import type { SchemaDefinition } from '../state/schema-definition.ts'
import type { SubjectVersion } from '../state/state.ts'
import { contextOf, qualifySubject } from '../state/subjects.ts'
import type { RegistryCall, RegistryContext } from './call.ts'

export function describeSchema({ schema: { guid, definition }, timestamp, deletion }: SubjectVersion) {
  return { guid, ...definition, ts: timestamp, deleted: deletion !== undefined }
}

export function describeVersion(version: SubjectVersion) {
  return {
    subject: version.subject,
    version: version.version,
    id: version.schema.id,
    ...describeSchema(version),
  }
}

/**
 * Returns the description of a schema of a subject as the parameters `format` and `referenceFormat` want it.
 */
export async function reformat<Description extends SchemaDefinition>(
  call: RegistryCall,
  { texts }: RegistryContext,
  view: RegistryView,
  subject: string,
  description: Description,
): Promise<Description> {
  const context = contextOf(subject)
  const format = call.query.get('format')?.trim()
  let { schema, references } = description
  if (format) {
    const resolved = resolveStored(view, { context, definition: description })
    // Only this format has the texts of other subjects in it.
    if (format.toLowerCase() === 'resolved')
      for (const { version } of resolved.dependencies) call.rights.require('DESCRIBE', version.subject)
    schema = await texts.format(resolved, format, call.signal)
  }
  if (call.query.get('referenceFormat') === 'qualified')
    references = references?.map(one => ({ ...one, subject: qualifySubject(one.subject, context) }))
  return { ...description, references, schema }
}
