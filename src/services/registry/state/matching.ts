/**
 * Compares a schema that a client has sent with the versions of a subject: whether one of them is the same,
 * and whether it is compatible with them. A `SchemaAnalyzer` does all work on texts.
 */
import type { SchemaDifference, SchemaStrictness } from '../../../schemas/format.ts'
import type { CompatibilityDirections } from '../../../schemas/tasks.ts'
import {
  mergeAnnotations,
  propertyOf,
  type SchemaAnnotations,
  VERSION_PROPERTY,
  withVersion,
} from './annotations.ts'
import { compatibilityOf, isImporting, type ScopeConfig } from './config.ts'
import { RegistryError } from './errors.ts'
import {
  findVersion,
  modeOf,
  type RegistryView,
  type ResolvedSchema,
  resolveReferences,
  resolveStored,
  scopeConfigOf,
} from './queries.ts'
import { isSameJson, LATEST_VERSION, type SchemaDefinition } from './schema-definition.ts'
import { type StoredSchema, type SubjectVersion, versionsIn } from './state.ts'
import { contextOf } from './subjects.ts'

/** The work on the texts of schemas. Its methods reject with a `RegistryError` if a schema is invalid. */
export interface SchemaAnalyzer {
  /** Returns the text to store, and a fingerprint that all spellings of the schema share. */
  prepare(
    schema: ResolvedSchema,
    checks: SchemaStrictness,
    normalizes: boolean,
  ): Promise<{ text: string; identity: string }>
  /** Returns the fingerprint of a stored schema, or undefined if it cannot be parsed. */
  identify(schema: StoredSchema, resolve: () => ResolvedSchema): Promise<string | undefined>
  /**
   * Compares a schema with old ones of its format. Returns the place of the first that does not fit, and why.
   */
  compare(
    newer: ResolvedSchema,
    olders: Iterable<ResolvedSchema>,
    demand: CompatibilityDirections,
  ): Promise<{ index: number; differences: SchemaDifference[] } | undefined>
}

/** A view with what it takes to look into schemas. */
export interface AnalyzerView extends RegistryView {
  readonly analyzer: SchemaAnalyzer
  /** Returns a promise when a long loop should let other work run. */
  pause(): Promise<void> | undefined
}

/** A schema that a client has sent for a subject. */
export interface ProposedSchema {
  readonly subject: string
  readonly definition: SchemaDefinition
  readonly normalizes: boolean
}

/** A proposal as the registry would store it. */
export interface PreparedSchema extends ResolvedSchema {
  readonly identity: string
}

/** A version that is the same as a proposal. `isExact` is false if it is spelled in another way. */
export interface SchemaMatch {
  readonly version: SubjectVersion
  readonly isExact: boolean
}

/** Checks a proposal. `isNew` says whether it is meant to become a version, or only to find one. */
export async function prepare(
  inspection: AnalyzerView,
  { subject, definition, normalizes }: ProposedSchema,
  isNew: boolean,
): Promise<PreparedSchema> {
  if (definition.schema.trim() === '')
    throw new RegistryError(
      'INVALID_SCHEMA',
      'the request has no schema: send {"schema":"TEXT"}, with the schema as a string',
    )
  const config = scopeConfigOf(inspection, subject)
  const isImport = isImporting(modeOf(inspection.state, subject))
  const checks = isImport ? 'stored' : isNew && config.validateNewSchemas !== false ? 'new' : 'lookup'
  const resolved = resolveReferences(inspection, contextOf(subject), definition, checks !== 'new')
  const { text, identity } = await inspection.analyzer.prepare(
    resolved,
    checks,
    normalizes || config.normalize === true,
  )
  return { ...resolved, definition: { ...resolved.definition, schema: text }, identity }
}

/** Returns the newest of some versions of a subject that is the same as a prepared schema. */
export async function findMatch(
  inspection: AnalyzerView,
  subject: string,
  { definition, identity }: PreparedSchema,
  isWanted: (version: SubjectVersion) => boolean,
): Promise<SchemaMatch | undefined> {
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
function hasAnnotations(
  { version, schema: { definition: stored } }: SubjectVersion,
  wanted: SchemaAnnotations,
): boolean {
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
export function annotate(
  view: RegistryView,
  subject: string,
  definition: SchemaDefinition,
): SchemaDefinition {
  const config = scopeConfigOf(view, subject)
  const latest = findVersion(view.state, subject, LATEST_VERSION, false)?.schema.definition
  const merged = mergeAnnotations(
    { metadata: config.defaultMetadata, ruleSet: config.defaultRuleSet },
    { metadata: definition.metadata ?? latest?.metadata, ruleSet: definition.ruleSet ?? latest?.ruleSet },
    { metadata: config.overrideMetadata, ruleSet: config.overrideRuleSet },
  )
  return { ...definition, ...merged }
}

/** Finds a proposal in its subject: as it is, or else with the annotations that it would have got. */
export async function lookUp(
  inspection: AnalyzerView,
  proposal: ProposedSchema,
  includesDeleted: boolean,
): Promise<SchemaMatch | undefined> {
  const { subject } = proposal
  const prepared = await prepare(inspection, proposal, false)
  const isWanted = ({ deletion }: SubjectVersion) => includesDeleted || !deletion
  const match = await findMatch(inspection, subject, prepared, isWanted)
  if (match) return match
  const definition = annotate(inspection, subject, prepared.definition)
  if (!definition.metadata && !definition.ruleSet) return undefined
  return findMatch(inspection, subject, { ...prepared, definition }, isWanted)
}

/** The reasons why a schema may not follow a version. Each is a sentence that says what to change. */
export interface Incompatibility {
  readonly version: number
  readonly reasons: readonly string[]
}

/** Compares a schema with those of some versions that a config wants it to fit, from the newest on. */
export async function findIncompatibility(
  inspection: AnalyzerView,
  config: ScopeConfig,
  newer: ResolvedSchema,
  versions: readonly SubjectVersion[],
): Promise<Incompatibility | undefined> {
  const { isTransitive, ...demand } = compatibilityOf(config)
  if (!demand.isBackward && !demand.isForward) return undefined
  const { compatibilityGroup: group } = config
  const isPeer = ({ schema }: SubjectVersion) =>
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
  const reason =
    `its type is ${schemaType}, but was ${foreign.schema.definition.schemaType}: keep the type, or use ` +
    'another subject'
  return { version: foreign.version, reasons: [reason] }
}
