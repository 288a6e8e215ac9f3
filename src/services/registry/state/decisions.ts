/**
 * Decides a write: from a command and the state, it makes the records to append and the response. It changes
 * nothing itself, and a refusal is a `RegistryError`. `registration` has the largest decision.
 *
 * Invariant: any prefix of the records of a decision leaves a valid state, before and after compaction.
 */
import { requireRunnable } from './annotations.ts'
import { type RegistryMode, readConfig, type ScopeConfig } from './config.ts'
import { RegistryError, subjectNotFound } from './errors.ts'
import type { JsonFields } from './fields.ts'
import type { AnalyzerView } from './matching.ts'
import {
  findVersion,
  liveVersionsOf,
  missingVersion,
  modeOf,
  ownConfigOf,
  ownModeOf,
  type RegistryView,
} from './queries.ts'
import { type RegistryKey, type RegistryRecord, registryRecords } from './records.ts'
import {
  decideRegistration,
  type RegistryDecision,
  requireRoom,
  requireWritable,
  type SchemaRegistration,
} from './registration.ts'
import { type RegistryState, type SubjectVersion, settingBytesOf } from './state.ts'
import { contextOf, GLOBAL_SCOPE, isContext, isWithin, joinSubject, requireScope } from './subjects.ts'

/** A write, as plain data that can travel to the leader. */
export type RegistryCommand =
  | ({ readonly kind: 'register' } & SchemaRegistration)
  | {
      readonly kind: 'delete-version'
      readonly subject: string
      readonly version: number
      readonly isPermanent: boolean
    }
  | { readonly kind: 'delete-subject'; readonly subject: string; readonly isPermanent: boolean }
  /** A field that is null in `changes` is removed, and one that is missing stays. */
  | { readonly kind: 'set-config'; readonly scope: string; readonly changes: JsonFields }
  | { readonly kind: 'delete-config'; readonly scope: string }
  | {
      readonly kind: 'set-mode'
      readonly scope: string
      readonly mode: RegistryMode | undefined
      readonly isForced: boolean
    }
  | { readonly kind: 'delete-mode'; readonly scope: string; readonly isRecursive: boolean }
  | { readonly kind: 'delete-context'; readonly context: string }

export async function decide(inspection: AnalyzerView, command: RegistryCommand): Promise<RegistryDecision> {
  const decision = await decideCommand(inspection, command)
  return inspection.state.hasUnsavedIds
    ? { ...decision, records: withIds(inspection.state, decision.records) }
    : decision
}

/** Yields some records. If there are any, the highest ids precede them. */
function* withIds(state: RegistryState, others: Iterable<RegistryRecord>): Generator<RegistryRecord> {
  let isFirst = true
  for (const record of others) {
    if (isFirst) yield registryRecords.ids(state.highestIds)
    isFirst = false
    yield record
  }
}

function decideCommand(
  inspection: AnalyzerView,
  command: RegistryCommand,
): RegistryDecision | Promise<RegistryDecision> {
  const { state } = inspection
  switch (command.kind) {
    case 'register':
      return decideRegistration(inspection, command)
    case 'delete-version':
      return deleteVersion(state, command.subject, command.version, command.isPermanent)
    case 'delete-subject':
      return deleteSubject(inspection, command.subject, command.isPermanent)
    case 'set-config':
      return setConfig(inspection, command.scope, command.changes)
    case 'delete-config':
      return deleteConfig(inspection, command.scope)
    case 'set-mode':
      return setMode(inspection, command.scope, command.mode, command.isForced)
    case 'delete-mode':
      return deleteMode(state, command.scope, command.isRecursive)
    case 'delete-context':
      return deleteContext(state, command.context)
  }
}

function deleteVersion(
  state: RegistryState,
  subject: string,
  number: number,
  isPermanent: boolean,
): RegistryDecision {
  const version = findVersion(state, subject, number, true)
  if (!version) throw missingVersion(state, subject, number, true)
  const name = `version ${version.version} of ${subject}`
  if (version.deletion && !isPermanent)
    throw new RegistryError(
      'VERSION_SOFT_DELETED',
      `${name} is already soft-deleted: add permanent=true to delete it permanently`,
    )
  requireWritable(state, subject)
  requireUnreferenced(state, version, referrer => isPermanent || !referrer.deletion)
  if (isPermanent && !version.deletion)
    throw new RegistryError(
      'VERSION_NOT_SOFT_DELETED',
      `${name} is in use: delete it without permanent=true first`,
    )
  const { id, definition } = version.schema
  const isLast = state.versionsOf(subject).length === 1
  return {
    records: isPermanent
      ? removal(state, [version], isLast ? keysOf(state, subject) : [])
      : [registryRecords.schema(subject, version.version, id, definition, true)],
    response: version.version,
  }
}

async function deleteSubject(
  { state, pause }: AnalyzerView,
  subject: string,
  isPermanent: boolean,
): Promise<RegistryDecision> {
  const [all, live] = [[...state.versionsOf(subject)], liveVersionsOf(state, subject)]
  if (all.length === 0) throw subjectNotFound(subject)
  if (live.length === 0 && !isPermanent)
    throw new RegistryError(
      'SUBJECT_SOFT_DELETED',
      `${subject} is already soft-deleted: add permanent=true to delete it permanently`,
    )
  requireWritable(state, subject)
  const versions = isPermanent ? all : live
  for (const version of versions) {
    await pause()
    requireUnreferenced(
      state,
      version,
      referrer => referrer.subject !== subject && (isPermanent || !referrer.deletion),
    )
    if (isPermanent && !version.deletion)
      throw new RegistryError(
        'SUBJECT_NOT_SOFT_DELETED',
        `${subject} is in use: delete it without permanent=true first`,
      )
  }
  const response = versions.map(({ version }) => version)
  if (isPermanent) return { records: removal(state, all.toReversed(), keysOf(state, subject)), response }
  // Compaction keeps only the last of these records. So it must also cover what an earlier one has deleted.
  const last = all.findLast(({ deletion }) => deletion !== 'version')!
  return { records: [registryRecords.deleteSubject(subject, last.version)], response }
}

/** Throws if a version that counts refers to another one. */
function requireUnreferenced(
  state: RegistryState,
  target: SubjectVersion,
  counts: (referrer: SubjectVersion) => boolean,
): void {
  for (const { id, versions } of state.referrersOf(target)) {
    if (!versions.some(counts)) continue
    const text = `the schema with id ${id} refers to version ${target.version} of ${target.subject}: delete that schema first`
    throw new RegistryError('REFERENCE_EXISTS', text)
  }
}

/** Yields the records that remove some versions for good, and then some more keys. */
function* removal(
  state: RegistryState,
  versions: readonly SubjectVersion[],
  more: readonly RegistryKey[] = [],
): Generator<RegistryRecord> {
  const { highestIds, savedIds } = state
  const isUnsaved = ({ schema: { context, id } }: SubjectVersion) => id > (savedIds.get(context) ?? 0)
  if (versions.some(isUnsaved)) yield registryRecords.ids(highestIds)
  for (const { subject, version } of versions)
    yield* state.tombstonesOf({ keytype: 'SCHEMA', subject, version })
  for (const key of more) yield* state.tombstonesOf(key)
}

/** Returns the other keys that go with a subject. Its soft delete would keep its name in the log for good. */
function keysOf({ modes, configs }: RegistryState, subject: string): RegistryKey[] {
  return [
    ...(modes.has(subject) ? [{ keytype: 'MODE', subject } as const] : []),
    ...(configs.has(subject) ? [{ keytype: 'CONFIG', subject } as const] : []),
    { keytype: 'DELETE_SUBJECT', subject },
  ]
}

function setConfig(view: RegistryView, scope: string, changes: JsonFields): RegistryDecision {
  requireScope(scope)
  const present = view.state.configs.get(scope)
  const config: ScopeConfig = readConfig({ ...present, ...changes })
  for (const ruleSet of [config.defaultRuleSet, config.overrideRuleSet]) requireRunnable(ruleSet)
  requireWritable(view.state, scope)
  const [before, after] = [settingBytesOf(scope, present), settingBytesOf(scope, config)]
  // The level of a subject can still be changed in a registry that is full.
  const isSmall = present !== undefined && JSON.stringify(config).length < 100
  if (after > before && !isSmall) requireRoom(view, after - before)
  return { records: [registryRecords.config(scope, config)], response: config }
}

function deleteConfig(view: RegistryView, scope: string): RegistryDecision {
  const config = ownConfigOf(view, scope)
  if (!config) throw subjectNotFound(scope)
  requireWritable(view.state, scope)
  const isStored = view.state.configs.has(scope)
  return {
    records: isStored ? view.state.tombstonesOf({ keytype: 'CONFIG', subject: scope }) : [],
    response: config,
  }
}

async function setMode(
  view: AnalyzerView,
  scope: string,
  mode: RegistryMode | undefined,
  isForced: boolean,
): Promise<RegistryDecision> {
  const { state } = view
  requireScope(scope)
  if (!mode) return { records: state.tombstonesOf({ keytype: 'MODE', subject: scope }), response: {} }
  if (!state.modes.has(scope) && !isContext(scope)) requireRoom(view, settingBytesOf(scope, mode))
  const set = registryRecords.mode(scope, mode)
  if (mode !== 'IMPORT' || isForced || modeOf(state, scope) === 'IMPORT')
    return { records: [set], response: { mode } }
  const isAll = scope === '' || scope === GLOBAL_SCOPE
  const live = isContext(scope)
    ? state.countLive(isAll ? undefined : contextOf(scope))
    : liveVersionsOf(state, scope).length
  if (live > 0) {
    const text =
      `${scope || 'the registry'} has schemas whose ids could conflict with an import: delete them, or ` +
      'add force=true'
    throw new RegistryError('NOT_PERMITTED', text)
  }
  const deleted: SubjectVersion[] = []
  for (const version of [...(isContext(scope) ? state.deleted : state.versionsOf(scope))]) {
    await view.pause()
    if (!isWithin(version.subject, scope)) continue
    requireUnreferenced(state, version, () => true)
    deleted.push(version)
  }
  function* clearAndSet() {
    yield* removal(state, deleted)
    yield* [registryRecords.clearSubject(scope), set]
  }
  return { records: clearAndSet(), response: { mode } }
}

function deleteMode(state: RegistryState, scope: string, isRecursive: boolean): RegistryDecision {
  const mode = ownModeOf(state, scope)
  if (!mode && !isRecursive) throw subjectNotFound(scope)
  const isInside = (other: string) => joinSubject(contextOf(other), '') === scope
  const scopes =
    isRecursive && isContext(scope)
      ? [...state.modes.keys()].filter(isInside)
      : [scope].filter(one => state.modes.has(one))
  return {
    records: removal(
      state,
      [],
      scopes.map(subject => ({ keytype: 'MODE', subject })),
    ),
    response: { mode },
  }
}

function deleteContext(state: RegistryState, context: string): RegistryDecision {
  const scope = joinSubject(context, '')
  const [first] = state.subjects.from(scope)
  if (first?.startsWith(scope))
    throw new RegistryError(
      'CONTEXT_NOT_EMPTY',
      `the context ${context} has subjects: delete them permanently first`,
    )
  return {
    records: state.contexts.has(context) ? state.tombstonesOf({ keytype: 'CONTEXT', context }) : [],
    response: null,
  }
}
