/**
 * Decides what becomes of a schema that a client registers:
 *
 *     the subject has it already ─► that version, in any mode
 *     the mode forbids it, or it is invalid or incompatible ─► a refusal, which uses no number
 *     otherwise ─► the next version, with the id that its context has for it, or else with a new one
 *
 * An import names the id, and may name the version. It is not checked for compatibility.
 */
import { isFairShare } from '../../../base/owner-quota.ts'
import { propertyOf, requireRunnable, VERSION_PROPERTY, withVersion } from './annotations.ts'
import { isImporting } from './config.ts'
import { limitError, RegistryError } from './errors.ts'
import {
  type AnalyzerView,
  annotate,
  findIncompatibility,
  findMatch,
  type PreparedSchema,
  type ProposedSchema,
  prepare,
  type SchemaMatch,
} from './matching.ts'
import { findVersion, liveVersionsOf, modeOf, type RegistryView, scopeConfigOf } from './queries.ts'
import { type RegistryRecord, registryRecords } from './records.ts'
import {
  definitionBytesOf,
  guidOf,
  isSameDefinition,
  LATEST_VERSION,
  type SchemaDefinition,
} from './schema-definition.ts'
import {
  INT32_MAX,
  REGISTRY_ENTRY_BYTES,
  type RegistryState,
  type SubjectVersion,
  versionsIn,
} from './state.ts'
import { contextOf, DEFAULT_CONTEXT, requireSubject } from './subjects.ts'

export interface RegistryDecision {
  /** They may be made one by one, while the earlier ones are applied. */
  readonly records: Iterable<RegistryRecord>
  readonly response: unknown
  /** The id of an import, if it may have meant another schema before. */
  readonly reused?: { readonly subject: string; readonly id: number }
}

export interface SchemaRegistration extends ProposedSchema {
  /** Only an import has one. */
  readonly id: number | undefined
  /**
   * The number that the new version must get, or `LATEST_VERSION` for a new one unless the latest is the
   * same.
   */
  readonly version: number | undefined
}

/** The response to a registration, in Confluent's JSON. */
export interface RegisteredSchema extends SchemaDefinition {
  readonly id: number
  readonly version: number
  readonly guid: string
}

/** Number of reasons in the message of a refusal. */
const REASONS_MAX = 10

export async function decideRegistration(
  inspection: AnalyzerView,
  registration: SchemaRegistration,
): Promise<RegistryDecision> {
  const { state } = inspection
  const { subject } = registration
  requireRunnable(registration.definition.ruleSet)
  requireSubject(subject)
  const present = await findPresent(inspection, registration)
  if (present) return { records: [], response: describeMatch(present) }
  requireMode(state, registration)
  const isImport = registration.id !== undefined
  const next = (state.versionsOf(subject).at(-1)?.version ?? 0) + 1
  const definition = isImport ? registration.definition : complete(inspection, registration, next)
  const prepared = await prepare(inspection, { ...registration, definition }, true)
  const id = registration.id ?? state.findByDefinition(contextOf(subject), prepared.definition).at(-1)?.id
  if (registration.version === undefined) {
    const isWanted = ({ deletion, schema }: SubjectVersion) =>
      !deletion && (id === undefined || id === schema.id)
    const same = await findMatch(inspection, subject, prepared, isWanted)
    if (same) return { records: [], response: describeMatch({ ...same, isExact: true }) }
  }
  if (!isImport) await requireCompatible(inspection, subject, prepared)
  const version =
    registration.version === undefined || registration.version === LATEST_VERSION
      ? next
      : registration.version
  if (version !== next && !isImport)
    throw new RegistryError(
      'INVALID_SCHEMA',
      `the next version of ${subject} is ${next}, not ${version}: specify that version, or omit it`,
    )
  return addVersion(inspection, subject, version, id ?? state.nextId(contextOf(subject)), prepared.definition)
}

/** Returns the version that a registration only repeats. */
async function findPresent(
  inspection: AnalyzerView,
  registration: SchemaRegistration,
): Promise<SchemaMatch | undefined> {
  const { subject, definition, id, version } = registration
  const { defaultMetadata, overrideMetadata, defaultRuleSet, overrideRuleSet } = scopeConfigOf(
    inspection,
    subject,
  )
  const latest = findVersion(inspection.state, subject, LATEST_VERSION, false)
  if (!latest || definition.schema.trim() === '') return undefined
  // The config may have changed since the schema was registered, and would then make a new version of it.
  if (id === undefined && (defaultMetadata ?? overrideMetadata ?? defaultRuleSet ?? overrideRuleSet))
    return undefined
  if (id === undefined && version !== undefined && version !== LATEST_VERSION) return undefined
  const isWanted = (one: SubjectVersion) =>
    !one.deletion &&
    (id === undefined || id === one.schema.id) &&
    (version === undefined || one.version === (version === LATEST_VERSION ? latest.version : version))
  const match = await findMatch(inspection, subject, await prepare(inspection, registration, false), isWanted)
  return match && version === LATEST_VERSION ? { ...match, isExact: false } : match
}

export function requireWritable(state: RegistryState, scope: string): void {
  const mode = modeOf(state, scope)
  if (mode === 'READONLY' || mode === 'READONLY_OVERRIDE')
    throw new RegistryError(
      'NOT_PERMITTED',
      `${scope || 'the registry'} is in mode ${mode}: set the mode to READWRITE to change it`,
    )
}

function requireMode(state: RegistryState, { subject, id }: SchemaRegistration): void {
  requireWritable(state, subject)
  if (isImporting(modeOf(state, subject)) === (id !== undefined)) return
  const text =
    id === undefined
      ? `${subject} is in mode IMPORT: specify the id of the schema, or set the mode to READWRITE`
      : `only an import may specify an id: omit it, or set the mode to IMPORT for ${subject}`
  throw new RegistryError('NOT_PERMITTED', text)
}

/** Adds what a new version inherits. A request without a text changes only the annotations of the latest. */
function complete(
  view: RegistryView,
  { subject, definition, version }: SchemaRegistration,
  next: number,
): SchemaDefinition {
  const latest = findVersion(view.state, subject, LATEST_VERSION, false)?.schema.definition
  const { metadata, ruleSet } = definition
  const own = latest && definition.schema.trim() === '' ? { ...latest, metadata, ruleSet } : definition
  const annotated = annotate(view, subject, own)
  const namesVersion = version !== undefined || propertyOf(annotated, VERSION_PROPERTY) !== undefined
  return namesVersion ? { ...annotated, metadata: withVersion(annotated.metadata, next) } : annotated
}

async function requireCompatible(
  inspection: AnalyzerView,
  subject: string,
  prepared: PreparedSchema,
): Promise<void> {
  const config = scopeConfigOf(inspection, subject)
  const conflict = await findIncompatibility(
    inspection,
    config,
    prepared,
    liveVersionsOf(inspection.state, subject),
  )
  if (!conflict) return
  const { version, reasons } = conflict
  const more = reasons.length > REASONS_MAX ? [`and ${reasons.length - REASONS_MAX} more`] : []
  const text = `the schema is incompatible with version ${version} of ${subject} (${config.compatibilityLevel}): ${[...reasons.slice(0, REASONS_MAX), ...more].join('; ')}`
  throw new RegistryError('INCOMPATIBLE_SCHEMA', text)
}

function addVersion(
  view: RegistryView,
  subject: string,
  version: number,
  id: number,
  definition: SchemaDefinition,
): RegistryDecision {
  const { state } = view
  const context = contextOf(subject)
  const known = state.findById(context, id)
  const refuse = (text: string) => new RegistryError('NOT_PERMITTED', text)
  if (id > INT32_MAX || version > INT32_MAX)
    throw refuse(`${subject} has no ids or versions left: use another context`)
  if (known && !isSameDefinition(known.definition, definition))
    throw refuse(
      `the id ${id} belongs to another schema in the context ${context}: import into another context`,
    )
  const taken = state.findVersion(subject, version)
  if (taken && taken.schema !== known)
    throw refuse(
      `version ${version} of ${subject} has the id ${taken.schema.id}: delete it permanently first, or ` +
        'specify another version',
    )
  // A soft-deleted version with the same id gives way, unless a schema refers to it.
  const replaced = (known ? versionsIn(known, subject) : []).filter(
    one => one.deletion && one.version < version && [...state.referrersOf(one)].length === 0,
  )
  const isNewContext = context !== DEFAULT_CONTEXT && !state.contexts.has(context)
  if (!taken && replaced.length === 0)
    requireRoomForVersion(view, subject, isNewContext, known ? 0 : definitionBytesOf(definition))
  return {
    records: [
      ...(isNewContext ? [registryRecords.context(context)] : []),
      registryRecords.schema(subject, version, id, definition, false),
      // After the new version, so that the id is never without one.
      ...replaced.flatMap(one => state.tombstonesOf({ keytype: 'SCHEMA', subject, version: one.version })),
    ],
    response: { id, version, guid: guidOf(definition), ...definition } satisfies RegisteredSchema,
    ...(!known && state.mayHaveHad(context, id) && { reused: { subject, id } }),
  }
}

function requireRoomForVersion(
  view: RegistryView,
  subject: string,
  isNewContext: boolean,
  bytes: number,
): void {
  const { state, limits, held } = view
  const { length } = state.versionsOf(subject)
  const refuse = (limit: 'subjectsMax' | 'versionsMax' | 'contextsMax', problem: string) =>
    limitError('NOT_PERMITTED', limits, limit, problem, 'delete some permanently')
  if (length >= limits.versionsMax) throw refuse('versionsMax', `${subject} has ${length} versions`)
  if (length === 0 && !isFairShare(held?.subjects ?? 0, limits.subjectsMax - state.subjects.size - 1))
    throw refuse('subjectsMax', `the registry has ${state.subjects.size} subjects`)
  if (isNewContext && !isFairShare(held?.contexts ?? 0, limits.contextsMax - state.contexts.size - 1))
    throw refuse('contextsMax', `the registry has ${state.contexts.size} contexts`)
  requireRoom(view, REGISTRY_ENTRY_BYTES + subject.length + bytes)
}

/** Throws unless the state may grow by some bytes. */
export function requireRoom({ state, limits, held }: RegistryView, bytes: number): void {
  if (!isFairShare(bytes > 0 ? (held?.bytes ?? 0) : 0, limits.bytesMax - state.bytes - bytes))
    throw limitError(
      'NOT_PERMITTED',
      limits,
      'bytesMax',
      `the registry has ${state.bytes} bytes${held?.bytes ? `, ${held.bytes} of them from this user` : ''}`,
      'delete schemas permanently',
    )
}

/** Describes a version as Confluent does, which leaves out its time and its deletion after an exact match. */
export function describeMatch({
  version: { version, schema, timestamp, deletion },
  isExact,
}: SchemaMatch): RegisteredSchema {
  const { id, guid, definition } = schema
  return {
    id,
    version,
    guid,
    ...definition,
    ...(!isExact && { ts: timestamp, deleted: deletion !== undefined }),
  }
}
