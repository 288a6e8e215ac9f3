/** The settings of the schema registry. Like `definition`, this file is loaded by every start. */
import { int, long, string } from '../../settings/setting.ts'
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.schemas.quota.bytes': long(134_217_728, {
    min: 1,
    doc:
      'Maximum total size of all schemas, versions and subject settings. Every broker that serves the ' +
      'registry keeps them in memory.',
  }),
  'loggerhead.schemas.compatibility': string('BACKWARD', {
    oneOf: [
      'NONE',
      'BACKWARD',
      'BACKWARD_TRANSITIVE',
      'FORWARD',
      'FORWARD_TRANSITIVE',
      'FULL',
      'FULL_TRANSITIVE',
    ],
    mustAgree: true,
    doc: 'Default compatibility level, used for subjects that have no level stored in the registry.',
  }),
  'loggerhead.schemas.listeners': endpoints('http://localhost:8081', {
    inContainer: 'http://:8081',
    doc:
      'Addresses of the schema registry. https:// requires a certificate in ' +
      'listener.name.schemas.ssl.* or ssl.*. Port 0 picks a free port. The Docker image listens on all ' +
      'interfaces (http://:8081).',
  }),
  'loggerhead.schemas.schema.max.bytes': int(1_048_576, {
    min: 1,
    max: 4_194_304,
    doc: 'Maximum size of a schema. Including the schemas that it references, it may be four times as large.',
  }),
  'loggerhead.schemas.steps.max': long(2_000_000, {
    min: 1,
    doc:
      'Maximum number of steps spent on parsing a schema, comparing two schemas or validating a payload. ' +
      'A million steps take up to a second, on a separate thread.',
  }),
  'loggerhead.schemas.subjects.max': int(100_000, {
    min: 0,
    doc: 'Maximum number of subjects, including soft-deleted ones.',
  }),
  'loggerhead.schemas.versions.max': int(10_000, {
    min: 1,
    doc: 'Maximum number of versions per subject, including soft-deleted ones.',
  }),
}
