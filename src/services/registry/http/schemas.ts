/** The routes under `/schemas`: by id, by GUID, and the list of all. */

import { addToList } from '../../../base/collections/maps.ts'
import { SCHEMA_TYPES } from '../../../schemas/formats.ts'
import type { Routes } from '../../router.ts'
import { ruleSetRulesOf } from '../state/annotations.ts'
import { RegistryError } from '../state/errors.ts'
import { findById, hasPrefix, type RegistryView, resolveAlias, subjectsWith } from '../state/queries.ts'
import type { RegistryState, StoredSchema, SubjectVersion } from '../state/state.ts'
import { isContext, qualifySubject } from '../state/subjects.ts'
import { RawText, type RegistryCall, type RegistryContext, type RegistryRoute, route } from './call.ts'
import { describeSchema, describeVersion, reformat } from './descriptions.ts'
import { SCHEMAS_MAX } from './subjects.ts'

export const schemaRoutes: Routes<RegistryRoute> = {
  'GET /schemas/ids/:id': route('filtered', readById),
  'GET /schemas/ids/:id/schema': route(
    'filtered',
    async (call, parts) => new RawText((await readById(call, parts)).schema),
  ),

  'GET /schemas/ids/:id/subjects': route('filtered', (call, { store }) =>
    store.read(async ({ state }) => {
      let last: string | undefined
      return listVersions(call, state, ({ subject }) => {
        const isNew = subject !== last
        last = subject
        return isNew ? [subject] : []
      })
    }),
  ),

  'GET /schemas/ids/:id/versions': route('filtered', (call, { store }) =>
    store.read(({ state }) => listVersions(call, state, ({ subject, version }) => [{ subject, version }])),
  ),

  'GET /schemas/guids/:guid': route('filtered', (call, parts) => {
    const guid = call.parameters.guid!.toLowerCase()
    const find = (state: RegistryState) => state.findByGuid(guid)[0]?.versions[0]
    return readOne(
      call,
      parts,
      find,
      state => state.findByGuid(guid),
      (version, view) => reformat(call, parts, view, version.subject, describeSchema(version)),
    )
  }),

  'GET /schemas/guids/:guid/ids': route('filtered', (call, { store }) =>
    store.read(({ state }) =>
      call.page(state.findByGuid(call.parameters.guid!.toLowerCase()), ({ context, id, versions }) =>
        versions.some(({ subject }) => call.rights.maySee(subject)) ? [{ context, id }] : [],
      ),
    ),
  ),

  // Confluent's registry lacks this route. An export must know whether the lists have omitted anything.
  'GET /schemas/visibility': route('filtered', (call, { store }) =>
    store.read(async ({ state }) => {
      const isHidden = (name: string | undefined) => !!name && !isContext(name) && !call.rights.maySee(name)
      const hidden =
        (await call.find(subjectsWith(state, ':*:', undefined), isHidden)) ??
        (await call.find([...state.configs.keys()], isHidden))
      return { hidesSubjects: hidden !== undefined }
    }),
  ),

  'GET /schemas/types': route('filtered', () => SCHEMA_TYPES),
  'GET /schemas': route('filtered', (call, { store }) => store.read(({ state }) => listSchemas(call, state))),
}

/** Finds a version. A state that is not `isCurrent` may lack the latest writes. */
type Search = (state: RegistryState, isCurrent: boolean) => SubjectVersion | undefined

/** Returns the search for the id in the path. */
function searchOf(call: RegistryCall): Search {
  const { id } = call.parameters
  if (!/^[+-]?\d+$/.test(id!) || Number(id) !== (Number(id) | 0))
    throw new RegistryError('NOT_FOUND', `the id is ${id}, but must be a number`)
  const scope = qualifySubject(call.query.get('subject') ?? '', call.context)
  return (state, isCurrent) => {
    const hint = resolveAlias(state, scope)
    const found = findById(state, Number(id), hint)
    // The id of another subject is only a fallback. The subject itself may just have got that id in another
    // context, for another schema.
    return isCurrent || isContext(hint) || found?.subject === hint ? found : undefined
  }
}

function readById(call: RegistryCall, parts: RegistryContext) {
  const find = searchOf(call)
  const wantsMaxId = call.flag('fetchMaxId')
  const describe = async (found: SubjectVersion, view: RegistryView) => {
    const { subject, version, schema } = found
    const description = await reformat(call, parts, view, subject, {
      subject,
      version,
      ...describeSchema(found),
    })
    return wantsMaxId ? { ...description, maxId: view.state.highestIds.get(schema.context) } : description
  }
  return readOne(call, parts, find, (_, { schema }) => [schema], describe)
}

/**
 * Describes a schema by an id or a GUID. If this broker has it, and the response depends on nothing else, the
 * leader is not asked. The user must be allowed to see a subject of one of the `equals`.
 */
async function readOne<Description>(
  call: RegistryCall,
  { store }: RegistryContext,
  find: Search,
  equals: (state: RegistryState, found: SubjectVersion) => readonly StoredSchema[],
  describe: (version: SubjectVersion, view: RegistryView) => Promise<Description>,
): Promise<Description> {
  const known = call.flag('fetchMaxId') ? undefined : store.peek(state => find(state, false))
  if (known && call.rights.maySee(known.subject)) return describe(known, store.view)
  return store.read(async view => {
    const found = find(view.state, true)
    if (!found) throw schemaNotFound(call)
    return describe(
      call.rights.maySee(found.subject) ? found : await requireVisible(call, equals(view.state, found)),
      view,
    )
  })
}

/** Returns a version of some schemas whose subject the user may see. */
async function requireVisible(call: RegistryCall, schemas: readonly StoredSchema[]): Promise<SubjectVersion> {
  const visible = await call.find(
    schemas.flatMap(({ versions }) => versions),
    ({ subject }) => call.rights.maySee(subject),
  )
  if (visible) return visible
  throw call.rights.refusal('DESCRIBE on the topic of a subject that has this schema')
}

async function listVersions<Entry>(
  call: RegistryCall,
  state: RegistryState,
  select: (version: SubjectVersion) => Entry[],
): Promise<Entry[]> {
  const schema = searchOf(call)(state, true)?.schema
  if (!schema) throw schemaNotFound(call)
  await requireVisible(call, [schema])
  const includesDeleted = call.flag('deleted')
  return call.page([...schema.versions], version =>
    (includesDeleted || !version.deletion) && call.rights.maySee(version.subject) ? select(version) : [],
  )
}

async function listSchemas(call: RegistryCall, state: RegistryState) {
  const [includesDeleted, isLatestOnly, ruleType] = [
    call.flag('deleted'),
    call.flag('latestOnly'),
    call.query.get('ruleType'),
  ]
  const prefix = call.query.get('subjectPrefix') ?? ''
  const aliases = new Map<string, string[]>()
  await call.find(call.flag('aliases') ? [...state.configs.keys()] : [], alias => {
    const subject = resolveAlias(state, alias)
    if (
      subject !== alias &&
      hasPrefix(alias, qualifySubject(prefix, call.context)) &&
      call.rights.maySee(alias)
    )
      addToList(aliases, subject, alias)
    return false
  })
  const versionsOf = (subject: string | undefined) =>
    (subject && call.rights.maySee(subject) ? state.versionsOf(subject) : [])
      .filter(({ deletion }) => includesDeleted || !deletion)
      .slice(isLatestOnly ? -1 : 0)
      .filter(
        ({ schema }) =>
          !ruleType || ruleSetRulesOf(schema.definition.ruleSet).some(({ type }) => type === ruleType),
      )
  const subjects = union(subjectsWith(state, prefix, call.context), [...aliases.keys()].sort())
  const versions = await call.page(subjects, versionsOf, SCHEMAS_MAX)
  return versions.map(version => ({ ...describeVersion(version), aliases: aliases.get(version.subject) }))
}

/** Merges two sorted lists of subjects. Passes on each undefined, at which the caller can pause. */
function* union(subjects: Iterable<string | undefined>, others: readonly string[]) {
  let at = 0
  for (const subject of subjects) {
    for (; subject !== undefined && at < others.length && others[at]! <= subject; at++)
      if (others[at] !== subject) yield others[at]
    yield subject
  }
  yield* others.slice(at)
}

function schemaNotFound({ parameters }: RegistryCall): RegistryError {
  return new RegistryError('SCHEMA_NOT_FOUND', `Schema ${parameters.id ?? parameters.guid} not found`)
}
