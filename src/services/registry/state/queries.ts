/**
 * Answers questions about the state by the rules of Confluent's registry: which config applies, where an id
 * or a subject is looked for, and what a schema depends on. Pure.
 */

import type { CompatibilityLevel, RegistryMode, ScopeConfig } from './config.ts'
import { limitError, RegistryError, type RegistryLimits, subjectNotFound, versionNotFound } from './errors.ts'
import { LATEST_VERSION, type SchemaDefinition, type SchemaReference } from './schema-definition.ts'
import { type RegistryState, type StoredSchema, type SubjectVersion, versionsIn } from './state.ts'
import {
  ANY_CONTEXT,
  contextOf,
  DEFAULT_CONTEXT,
  GLOBAL_SCOPE,
  isContext,
  joinSubject,
  qualifySubject,
  splitSubject,
} from './subjects.ts'
import type { RegistryUsage } from './usage.ts'

/** A state, with the settings of the broker that reads it. */
export interface RegistryView {
  readonly state: RegistryState
  readonly limits: RegistryLimits
  readonly defaultLevel: CompatibilityLevel
  /** What the user of a write holds already. */
  readonly held?: RegistryUsage | undefined
}

/** Returns the value of a scope, or else that of its context, or else the global one. They are not merged. */
function inherited<Value>(values: ReadonlyMap<string, Value>, scope: string): Value | undefined {
  return values.get(scope) ?? values.get(joinSubject(contextOf(scope), '')) ?? values.get(GLOBAL_SCOPE)
}

/** Returns whether a scope has a config and a mode even if no record has any. */
function hasDefaults(scope: string): boolean {
  return scope === '' || scope === GLOBAL_SCOPE
}

/** Returns the config that applies to a scope. */
export function scopeConfigOf(view: RegistryView, scope: string): ScopeConfig {
  return withLevel(view, inherited(view.state.configs, scope))
}

export function ownConfigOf(view: RegistryView, scope: string): ScopeConfig | undefined {
  const config = view.state.configs.get(scope)
  return config || hasDefaults(scope) ? withLevel(view, config) : undefined
}

function withLevel({ defaultLevel }: RegistryView, config: ScopeConfig = {}): ScopeConfig {
  return { ...config, compatibilityLevel: config.compatibilityLevel ?? defaultLevel }
}

export function modeOf(state: RegistryState, scope: string): RegistryMode {
  return inherited(state.modes, scope) ?? 'READWRITE'
}

export function ownModeOf(state: RegistryState, scope: string): RegistryMode | undefined {
  return state.modes.get(scope) ?? (hasDefaults(scope) ? 'READWRITE' : undefined)
}

/** Returns the subject for which another one is an alias, or else that one itself. */
export function resolveAlias(state: RegistryState, subject: string): string {
  const alias = isContext(subject) ? undefined : state.configs.get(subject)?.alias
  return alias ? qualifySubject(alias, contextOf(subject)) : subject
}

/** Yields a subject, and then its namesakes in the other contexts, unless it names a context. */
export function* subjectInAllContexts(state: RegistryState, subject: string): Generator<string> {
  yield subject
  if (contextOf(subject) !== DEFAULT_CONTEXT) return
  for (const context of state.contexts.from()) yield joinSubject(context, subject)
}

/**
 * Yields the subjects with a prefix in their order. The prefix is in `context`, unless it names one or all.
 * Yields undefined for each other subject that it passes, so that its caller can pause.
 */
export function* subjectsWith(
  state: RegistryState,
  prefix: string,
  context = DEFAULT_CONTEXT,
): Generator<string | undefined> {
  const start = qualifySubject(prefix, context)
  const isAny = contextOf(start) === ANY_CONTEXT
  for (const subject of state.subjects.from(isAny ? '' : start)) {
    if (!isAny && !subject.startsWith(start)) return
    yield hasPrefix(subject, start) ? subject : undefined
  }
}

/** Returns whether a subject is in the context of a qualified prefix, and its name begins with the rest. */
export function hasPrefix(subject: string, prefix: string): boolean {
  const [{ context, name }, wanted] = [splitSubject(subject), splitSubject(prefix)]
  return (wanted.context === ANY_CONTEXT || wanted.context === context) && name.startsWith(wanted.name)
}

export function liveVersionsOf(state: RegistryState, subject: string): SubjectVersion[] {
  return state.versionsOf(subject).filter(({ deletion }) => !deletion)
}

export function hasSubject(state: RegistryState, subject: string, includesDeleted: boolean): boolean {
  return state.versionsOf(subject).some(({ deletion }) => includesDeleted || !deletion)
}

/** Returns a version of a subject. The latest one is never a deleted one. */
export function findVersion(
  state: RegistryState,
  subject: string,
  number: number,
  includesDeleted: boolean,
): SubjectVersion | undefined {
  if (number === LATEST_VERSION) return state.versionsOf(subject).findLast(({ deletion }) => !deletion)
  const version = state.findVersion(subject, number)
  return includesDeleted || !version?.deletion ? version : undefined
}

/** Returns the error for a version that was not found. */
export function missingVersion(
  state: RegistryState,
  subject: string,
  number: number,
  includesDeleted: boolean,
): RegistryError {
  return hasSubject(state, subject, includesDeleted) ? versionNotFound(number) : subjectNotFound(subject)
}

/** Returns a version with the id or the GUID that a record names. `subject` is that of its topic. */
export function findByTag(
  state: RegistryState,
  id: number | string,
  subject: string,
): SubjectVersion | undefined {
  return typeof id === 'string'
    ? state.findByGuid(id)[0]?.versions[0]
    : findById(state, id, resolveAlias(state, subject))
}

/** Returns the version in which a subject has the schema with an id or a GUID. It may be soft-deleted. */
export function findInSubject(
  state: RegistryState,
  subject: string,
  id: number | string,
): SubjectVersion | undefined {
  const schemas = typeof id === 'string' ? state.findByGuid(id) : [state.findById(contextOf(subject), id)]
  for (const schema of schemas) {
    const version = schema && versionsIn(schema, subject).at(-1)
    if (version) return version
  }
  return undefined
}

/**
 * Returns a version that has an id. `scope` is a hint: a context, or a subject. The name of a subject alone
 * also finds ids in other contexts, and those of other subjects in the default context.
 */
export function findById(state: RegistryState, id: number, scope: string): SubjectVersion | undefined {
  if (isContext(scope)) return state.findById(contextOf(scope), id)?.versions[0]
  for (const subject of subjectInAllContexts(state, scope)) {
    const version = findInSubject(state, subject, id)
    if (version) return version
  }
  return contextOf(scope) === DEFAULT_CONTEXT ? state.findById(DEFAULT_CONTEXT, id)?.versions[0] : undefined
}

/** A definition together with the versions that it needs, each after those that it needs itself. */
export interface ResolvedSchema {
  readonly definition: SchemaDefinition
  readonly dependencies: readonly { readonly name: string; readonly version: SubjectVersion }[]
}

/** Many schemas may refer to the same ones. These links cost less than a schema, but not nothing. */
const LINKS_PER_REFERENCE = 20
/** A schema with all that it needs may be this many times as large as one alone. */
const SIZE_FACTOR = 4

/**
 * Finds what a definition in a context refers to. In the result, a reference to the latest version has that
 * version's number. Throws if a version is missing, or if there are too many.
 */
export function resolveReferences(
  { state, limits }: RegistryView,
  context: string,
  definition: SchemaDefinition,
  includesDeleted: boolean,
): ResolvedSchema {
  if (!definition.references) return { definition, dependencies: [] }
  const dependencies: { name: string; version: SubjectVersion }[] = []
  const names = new Set<string>()
  let [links, bytes] = [0, definition.schema.length]
  const require = (context: string, { subject, version }: SchemaReference) => {
    const found = findVersion(state, qualifySubject(subject, context), version, includesDeleted)
    if (found) return found
    const text = `the schema refers to version ${version} of ${qualifySubject(subject, context)}, which ${state.findVersion(qualifySubject(subject, context), version) ? 'is soft-deleted' : 'does not exist'}: register that first`
    throw new RegistryError('INVALID_SCHEMA', text)
  }
  const visit = (from: Pick<StoredSchema, 'context' | 'definition'>) => {
    for (const reference of from.definition.references ?? []) {
      const isNew = !names.has(reference.name)
      if (
        names.add(reference.name).size > limits.referencesMax ||
        ++links > LINKS_PER_REFERENCE * limits.referencesMax
      )
        throw limitError(
          'INVALID_SCHEMA',
          limits,
          'referencesMax',
          'the schema refers to too many others',
          'use fewer',
        )
      if (!isNew) continue
      const version = require(from.context, reference)
      visit(version.schema)
      dependencies.push({ name: reference.name, version })
      bytes += version.schema.definition.schema.length
    }
  }
  visit({ context, definition })
  if (bytes > SIZE_FACTOR * limits.schemaBytesMax) {
    const problem = `with its references, the schema has ${bytes} bytes, more than ${SIZE_FACTOR} times the limit for one`
    throw limitError('SCHEMA_TOO_LARGE', limits, 'schemaBytesMax', problem, 'use fewer or smaller references')
  }
  const references = definition.references.map(one => ({ ...one, version: require(context, one).version }))
  return { definition: { ...definition, references }, dependencies }
}

/** Finds what a stored schema refers to. */
export function resolveStored(
  view: RegistryView,
  { context, definition }: Pick<StoredSchema, 'context' | 'definition'>,
): ResolvedSchema {
  return { definition, dependencies: resolveReferences(view, context, definition, true).dependencies }
}
