/**
 * Compares a schema that a client has sent with the versions of a subject: whether one of them is the same,
 * and whether it is compatible with them. An `Analyzer` does all work on texts.
 */
import type { Checks, Difference } from '../../../schemas/format.ts'
import type { Demand } from '../../../schemas/tasks.ts'
import {
  type Annotations,
  mergeAnnotations,
  propertyOf,
  VERSION_PROPERTY,
  withVersion,
} from './annotations.ts'
import { type Config, demandOf, isImporting } from './config.ts'
import { Code, RegistryError } from './errors.ts'
import { configOf, findVersion, modeOf, type Resolved, resolve, resolveStored, type View } from './queries.ts'
import { type Definition, isSameJson, LATEST } from './schema-definition.ts'
import { type StoredSchema, type Version, versionsIn } from './state.ts'
import { contextOf } from './subjects.ts'

/** The work on the texts of schemas. Its methods reject with a `RegistryError` if a schema is invalid. */
export interface Analyzer {
  /** Returns the text to store, and a fingerprint that all spellings of the schema share. */
  prepare(schema: Resolved, checks: Checks, normalizes: boolean): Promise<{ text: string; identity: string }>
  /** Returns the fingerprint of a stored schema, or undefined if it cannot be parsed. */
  identify(schema: StoredSchema, resolve: () => Resolved): Promise<string | undefined>
  /**
   * Compares a schema with old ones of its format. Returns the place of the first that does not fit, and why.
   */
  compare(
    newer: Resolved,
    olders: Iterable<Resolved>,
    demand: Demand,
  ): Promise<{ index: number; differences: Difference[] } | undefined>
}

/** A view with what it takes to look into schemas. */
export interface Inspection extends View {
  readonly analyzer: Analyzer
  /** Returns a promise when a long loop should let other work run. */
  pause(): Promise<void> | undefined
}

/** A schema that a client has sent for a subject. */
export interface Proposal {
  readonly subject: string
  readonly definition: Definition
  readonly normalizes: boolean
}

/** A proposal as the registry would store it. */
export interface Prepared extends Resolved {
  readonly identity: string
}

/** A version that is the same as a proposal. `isExact` is false if it is spelled in another way. */
export interface Match {
  readonly version: Version
  readonly isExact: boolean
}

/** Checks a proposal. `isNew` says whether it is meant to become a version, or only to find one. */
export async function prepare(
  inspection: Inspection,
  { subject, definition, normalizes }: Proposal,
  isNew: boolean,
): Promise<Prepared> {
  if (definition.schema.trim() === '')
    throw new RegistryError(
      Code.INVALID_SCHEMA,
      'the request has no schema: send {"schema":"TEXT"}, with the schema as a string',
    )
  const config = configOf(inspection, subject)
  const isImport = isImporting(modeOf(inspection.state, subject))
  const checks = isImport ? 'stored' : isNew && config.validateNewSchemas !== false ? 'new' : 'lookup'
  const resolved = resolve(inspection, contextOf(subject), definition, checks !== 'new')
  const { text, identity } = await inspection.analyzer.prepare(
    resolved,
    checks,
    normalizes || config.normalize === true,
  )
  return { ...resolved, definition: { ...resolved.definition, schema: text }, identity }
}

/** Returns the newest of some versions of a subject that is the same as a prepared schema. */
export async function findMatch(
  inspection: Inspection,
  subject: string,
  { definition, identity }: Prepared,
  isWanted: (version: Version) => boolean,
): Promise<Match | undefined> {
  const { state, analyzer } = inspection
  const same = state
    .findByDefinition(contextOf(subject), definition)
    .flatMap(schema => versionsIn(schema, subject))
  const exact = same.findLast(isWanted)
  if (exact) return { version: exact, isExact: true }
  for (const version of state.versionsOf(subject).toReversed()) {
    const { schema } = version
    if (!isWanted(version) || schema.definition.schemaType !== definition.schemaType) continue
    if (identity !== (await analyzer.identify(schema, () => resolveStored(inspection, schema)))) continue
    // A client may send in one text what was registered with references.
    const hasReferences =
      !definition.references || isSameJson(definition.references, schema.definition.references)
    if (hasReferences && hasAnnotations(version, definition)) return { version, isExact: false }
  }
  return undefined
}

/** Returns whether a version has some annotations. Only one of the two needs to name the version in them. */
function hasAnnotations({ version, schema: { definition: stored } }: Version, wanted: Annotations): boolean {
  if (!isSameJson(stored.ruleSet, wanted.ruleSet)) return false
  const [storedNumber, wantedNumber] = [stored, wanted].map(one => propertyOf(one, VERSION_PROPERTY))
  if ((storedNumber === undefined) === (wantedNumber === undefined))
    return isSameJson(stored.metadata, wanted.metadata)
  if (wantedNumber !== undefined && wantedNumber !== String(version)) return false
  return isSameJson(withVersion(stored.metadata, undefined), withVersion(wanted.metadata, undefined))
}

/**
 * Returns a definition with the annotations that a registration would add: inherited ones, and the config's.
 */
export function annotate(view: View, subject: string, definition: Definition): Definition {
  const config = configOf(view, subject)
  const latest = findVersion(view.state, subject, LATEST, false)?.schema.definition
  const merged = mergeAnnotations(
    { metadata: config.defaultMetadata, ruleSet: config.defaultRuleSet },
    { metadata: definition.metadata ?? latest?.metadata, ruleSet: definition.ruleSet ?? latest?.ruleSet },
    { metadata: config.overrideMetadata, ruleSet: config.overrideRuleSet },
  )
  return { ...definition, ...merged }
}

/** Finds a proposal in its subject: as it is, or else with the annotations that it would have got. */
export async function lookUp(
  inspection: Inspection,
  proposal: Proposal,
  includesDeleted: boolean,
): Promise<Match | undefined> {
  const { subject } = proposal
  const prepared = await prepare(inspection, proposal, false)
  const isWanted = ({ deletion }: Version) => includesDeleted || !deletion
  const match = await findMatch(inspection, subject, prepared, isWanted)
  if (match) return match
  const definition = annotate(inspection, subject, prepared.definition)
  if (!definition.metadata && !definition.ruleSet) return undefined
  return findMatch(inspection, subject, { ...prepared, definition }, isWanted)
}

/** The reasons why a schema may not follow a version. Each is a sentence that says what to change. */
export interface Conflict {
  readonly version: number
  readonly reasons: readonly string[]
}

/** Compares a schema with those of some versions that a config wants it to fit, from the newest on. */
export async function findConflict(
  inspection: Inspection,
  config: Config,
  newer: Resolved,
  versions: readonly Version[],
): Promise<Conflict | undefined> {
  const { isTransitive, ...demand } = demandOf(config)
  if (!demand.isBackward && !demand.isForward) return undefined
  const { compatibilityGroup: group } = config
  const isPeer = ({ schema }: Version) =>
    !group || propertyOf(schema.definition, group) === propertyOf(newer.definition, group)
  const olders = versions
    .filter(isPeer)
    .slice(isTransitive ? 0 : -1)
    .reverse()
  const { schemaType } = newer.definition
  const foreignAt = olders.findIndex(({ schema }) => schema.definition.schemaType !== schemaType)
  const comparable = olders.values().take(foreignAt < 0 ? olders.length : foreignAt)
  const found = await inspection.analyzer.compare(
    newer,
    comparable.map(({ schema }) => resolveStored(inspection, schema)),
    demand,
  )
  if (found) {
    const reasons = found.differences.map(({ kind, path, advice }) => `${advice} (${kind} at ${path || '/'})`)
    return { version: olders[found.index]!.version, reasons }
  }
  const foreign = olders[foreignAt]
  if (!foreign) return undefined
  const reason = `its type is ${schemaType}, and was ${foreign.schema.definition.schemaType}: keep the type, or use another subject`
  return { version: foreign.version, reasons: [reason] }
}
