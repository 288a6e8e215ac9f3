/** The routes under `/subjects` and `/compatibility`. */
import type { Routes } from '../../router.ts'
import { propertyOf } from '../state/annotations.ts'
import { RegistryCode, RegistryError, subjectNotFound, versionNotFound } from '../state/errors.ts'
import { int32, optional } from '../state/fields.ts'
import {
  type AnalyzerView,
  findIncompatibility,
  lookUp,
  type ProposedSchema,
  prepare,
  type SchemaMatch,
} from '../state/matching.ts'
import {
  findVersion,
  hasSubject,
  liveVersionsOf,
  missingVersion,
  scopeConfigOf,
  subjectInAllContexts,
  subjectsWith,
} from '../state/queries.ts'
import { describeMatch, type RegisteredSchema } from '../state/registration.ts'
import { LATEST_VERSION } from '../state/schema-definition.ts'
import type { RegistryState, SubjectVersion } from '../state/state.ts'
import { RawText, type RegistryCall, type RegistryContext, type RegistryRoute, route } from './call.ts'
import { describeVersion, reformat } from './descriptions.ts'

/** The most entries that Confluent's registry returns of a list of schemas. */
export const SCHEMAS_MAX = 1_000

export const subjectRoutes: Routes<RegistryRoute> = {
  'GET /subjects': route('filtered', (call, { store }) =>
    store.read(({ state }) => {
      const [isOnly, includesDeleted] = [call.flag('deletedOnly'), call.flag('deleted')]
      const isListed = (subject: string) =>
        isOnly
          ? hasSubject(state, subject, true) && !hasSubject(state, subject, false)
          : hasSubject(state, subject, includesDeleted)
      const prefix = call.query.get('subjectPrefix') ?? (call.context === undefined ? ':*:' : '')
      return call.page(subjectsWith(state, prefix, call.context), subject =>
        subject && isListed(subject) && call.rights.maySee(subject) ? [subject] : [],
      )
    }),
  ),

  'POST /subjects/:subject': route('DESCRIBE', async (call, parts) => {
    const proposal = await call.proposal()
    return parts.store.read(async inspection => {
      const subject = call.subjectFor(proposal, inspection.state)
      const match = await lookUpInContexts(inspection, { ...proposal, subject }, call.flag('deleted'))
      if (!match) throw missingSchema(inspection.state, subject, call.flag('deleted'))
      const { id, version, ...rest } = describeMatch(match)
      return reformat(call, parts, inspection, match.version.subject, {
        subject: match.version.subject,
        version,
        id,
        ...rest,
      })
    }, call)
  }),

  'DELETE /subjects/:subject': route('DELETE', async (call, { store }) =>
    call.write({
      kind: 'delete-subject',
      subject: call.subject(await store.sync()),
      isPermanent: call.flag('permanent'),
    }),
  ),

  'GET /subjects/:subject/metadata': route('DESCRIBE', (call, parts) =>
    parts.store.read(async inspection => {
      const subject = call.subject(inspection.state)
      const values = call.query.getAll('value')
      const wanted = [
        ...new Map(
          call.query
            .getAll('key')
            .slice(0, values.length)
            .map((key, index) => [key, values[index]]),
        ),
      ]
      const version = inspection.state
        .versionsOf(subject)
        .findLast(
          ({ deletion, schema: { definition } }) =>
            (!deletion || call.flag('deleted')) &&
            definition.metadata &&
            wanted.every(([key, value]) => propertyOf(definition, key) === value),
        )
      if (!version) throw missingSchema(inspection.state, subject, call.flag('deleted'))
      return reformat(call, parts, inspection, subject, describeVersion(version))
    }),
  ),

  'GET /subjects/:subject/versions': route('DESCRIBE', (call, { store }) =>
    store.read(({ state }) => {
      const subject = call.subject(state)
      const [isOnly, includesDeleted, isNegative] = ['deletedOnly', 'deleted', 'deletedAsNegative'].map(
        name => call.flag(name),
      )
      if (!hasSubject(state, subject, isOnly! || includesDeleted!)) throw subjectNotFound(subject)
      return call.page([...state.versionsOf(subject)], ({ version, deletion }) => {
        if (isNegative) return [deletion ? -version : version]
        return (isOnly ? deletion : includesDeleted || !deletion) ? [version] : []
      })
    }),
  ),

  'POST /subjects/:subject/versions': route('WRITE', async (call, parts) => {
    const { store } = parts
    const { fields, ...proposal } = await call.proposal()
    const subject = call.subjectFor(proposal, await store.sync())
    const [id = -1, version = 0] = [optional(fields, 'id', int32), optional(fields, 'version', int32)]
    if (id >= 0) call.rights.requireAdministrator()
    if (
      [fields.schemaTagsToAdd, fields.schemaTagsToRemove].some(tags => Array.isArray(tags) && tags.length > 0)
    )
      throw new RegistryError(
        'INVALID_SCHEMA',
        'this registry does not edit the tags of a schema: write them into its text',
      )
    const numbers = {
      id: id >= 0 ? id : undefined,
      version: version === 0 ? undefined : Math.max(version, LATEST_VERSION),
    }
    const registered = (await call.write({
      kind: 'register',
      subject,
      ...proposal,
      ...numbers,
    })) as RegisteredSchema
    if (!call.query.has('format')) return registered
    // The schema is stored. Without a leader, what it refers to is almost always here already.
    await store.sync().catch(() => {})
    return reformat(call, parts, store.view, subject, registered)
  }),

  'GET /subjects/:subject/versions/:version': route('DESCRIBE', readVersion),
  'GET /subjects/:subject/versions/:version/schema': route(
    'DESCRIBE',
    async (call, parts) => new RawText((await readVersion(call, parts)).schema),
  ),

  'GET /subjects/:subject/versions/:version/referencedby': route('DESCRIBE', (call, { store }) =>
    store.read(({ state }) => {
      const referrers = [...state.referrersOf(requireVersion(call, state, true))].sort((a, b) => a.id - b.id)
      const isShown = ({ deletion, subject }: SubjectVersion) =>
        (!deletion || call.flag('deleted')) && call.rights.maySee(subject)
      return call.page(referrers, ({ id, versions }) => (versions.some(isShown) ? [id] : []), SCHEMAS_MAX)
    }),
  ),

  'DELETE /subjects/:subject/versions/:version': route('DELETE', async (call, { store }) => {
    const { version } = call
    const subject = call.subject(await store.sync())
    return call.write({ kind: 'delete-version', subject, version, isPermanent: call.flag('permanent') })
  }),

  'POST /compatibility/subjects/:subject/versions': route('DESCRIBE', (call, parts) =>
    testCompatibility(call, parts, liveVersionsOf),
  ),

  'POST /compatibility/subjects/:subject/versions/:version': route('DESCRIBE', (call, parts) =>
    testCompatibility(call, parts, (state, subject) => {
      const version = findVersion(state, subject, call.version, false)
      if (!version && call.version !== LATEST_VERSION) throw versionNotFound(call.version)
      return version ? [version] : []
    }),
  ),
}

function readVersion(call: RegistryCall, parts: RegistryContext) {
  return parts.store.read(view => {
    const version = requireVersion(call, view.state, call.flag('deleted'))
    return reformat(call, parts, view, version.subject, describeVersion(version))
  })
}

/** Returns the version in the path. A subject that names no context is looked for in all. */
function requireVersion(call: RegistryCall, state: RegistryState, includesDeleted: boolean): SubjectVersion {
  const { version: number } = call
  const subject = call.subject(state)
  for (const namesake of subjectInAllContexts(state, subject)) {
    const version = findVersion(state, namesake, number, includesDeleted)
    if (version) return version
  }
  throw missingVersion(state, subject, number, includesDeleted)
}

async function lookUpInContexts(
  inspection: AnalyzerView,
  proposal: ProposedSchema,
  includesDeleted: boolean,
): Promise<SchemaMatch | undefined> {
  const isEmpty = proposal.definition.schema.trim() === ''
  for (const subject of isEmpty ? [] : subjectInAllContexts(inspection.state, proposal.subject)) {
    const isOther = subject !== proposal.subject
    if (isOther && !hasSubject(inspection.state, subject, includesDeleted)) continue
    const match = await lookUp(inspection, { ...proposal, subject }, includesDeleted).catch(error => {
      // Another context need not have what the schema refers to.
      if (!isOther || !isInvalidSchema(error)) throw error
    })
    if (match) return match
  }
  return undefined
}

async function testCompatibility(
  call: RegistryCall,
  { store }: RegistryContext,
  versionsOf: (state: RegistryState, subject: string) => readonly SubjectVersion[],
) {
  const proposal = await call.proposal()
  const isVerbose = call.flag('verbose')
  const messages = await store.read(async inspection => {
    const subject = call.subjectFor(proposal, inspection.state)
    const versions = versionsOf(inspection.state, subject)
    try {
      const prepared = await prepare(inspection, { ...proposal, subject }, true)
      const conflict = await findIncompatibility(
        inspection,
        scopeConfigOf(inspection, subject),
        prepared,
        versions,
      )
      return conflict?.reasons.map(reason => `against version ${conflict.version}: ${reason}`) ?? []
    } catch (error) {
      if (isVerbose && isInvalidSchema(error)) return [error.message]
      throw error
    }
  }, call)
  return { is_compatible: messages.length === 0, ...(isVerbose && { messages }) }
}

function isInvalidSchema(error: unknown): error is RegistryError {
  return error instanceof RegistryError && error.code === RegistryCode.INVALID_SCHEMA
}

function missingSchema(state: RegistryState, subject: string, includesDeleted: boolean): RegistryError {
  if (!hasSubject(state, subject, includesDeleted)) return subjectNotFound(subject)
  // @kafkajs/confluent-schema-registry passes this message on, and its users match it exactly.
  return new RegistryError('SCHEMA_NOT_FOUND', 'Schema not found')
}
