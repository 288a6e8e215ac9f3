/**
 * Decides which steps bring a cluster to its declaration. Pure.
 *
 * Invariants:
 * - No step deletes anything, or resets a setting that is not declared.
 * - After all steps, the next plan is empty, unless it overwrites secrets. So an interrupted run can simply
 *   be repeated.
 * - A secret that cannot be compared never counts as equal: it is overwritten, or listed as `uncompared`.
 * - ACLs come last, because they may take rights from the caller.
 */
import type { PasswordComparison } from '../client/admin/password-comparison.ts'
import type { AdminNewTopic } from '../client/topics.ts'
import { type Acl, aclText } from '../security/acl.ts'
import { aclKey } from '../security/acls.ts'
import { ScramMechanism } from '../security/credentials.ts'
import {
  configTextsOf,
  type Declaration,
  type DeclaredQuota,
  type DeclaredResource,
  type DeclaredSubject,
  type DeclaredTopic,
  type DeclaredUser,
  entityName,
} from './declaration.ts'
import type { DeclarationProblem } from './problems.ts'
import { isRefusal, type SchemaVerdict, summaryOf } from './schemas/schema-files.ts'
import { type ConfigurableKind, findRisk, isSameValue } from './setting-changes.ts'

/** What a cluster has of the declared things. */
export interface ClusterState {
  readonly topics: ReadonlyMap<string, PresentTopic>
  readonly groups: ReadonlyMap<string, PresentSettings>
  readonly subjects: ReadonlyMap<string, PresentSubject>
  /** The mechanisms for which each user has a password, and whether it is the declared one. */
  readonly users: ReadonlyMap<string, PasswordComparison>
  /** By `aclKey`. */
  readonly acls: ReadonlySet<string>
  /** By `entityName`. */
  readonly quotas: ReadonlyMap<string, ReadonlyMap<string, number>>
}

/** The settings in effect. A secret value is null, and `isOwn` is false for a default. */
export type PresentSettings = ReadonlyMap<string, { readonly value: string | null; readonly isOwn: boolean }>

export interface PresentTopic {
  readonly partitions: number
  readonly replicas: number
  readonly config: PresentSettings
}

export interface PresentSubject {
  /** Undefined if the subject has no version. */
  readonly latestVersion: number | undefined
  readonly compatibility: string | undefined
  /** What the registry says about each declared file. */
  readonly verdicts: readonly SchemaVerdict[]
}

type StepAction =
  | { action: 'create-topic'; topic: AdminNewTopic; declared: DeclaredTopic }
  | { action: 'add-partitions'; partitions: number }
  | { action: 'configure'; kind: ConfigurableKind; values: Map<string, string>; declared: DeclaredResource }
  | { action: 'set-compatibility'; level: string }
  | { action: 'register-schema'; subject: DeclaredSubject }
  | {
      action: 'create-user' | 'replace-password'
      password: DeclaredUser['password']
      mechanisms: readonly number[]
    }
  | { action: 'set-quotas'; quota: DeclaredQuota }
  | { action: 'create-acl'; acl: Acl }

export type ApplyStep = Readonly<StepAction> & {
  /** The name of the topic, group, subject, user or entity. */
  readonly name: string
  readonly place: string
  readonly description: string
  /** Whether the step adds something that the cluster lacks altogether. A start takes only such steps. */
  readonly isCreation: boolean
  /** Why the step needs the user's consent. */
  readonly risks?: readonly string[]
}

export interface ApplyPlan {
  readonly steps: readonly ApplyStep[]
  /** The differences that no step can remove. */
  readonly conflicts: readonly DeclarationProblem[]
  /** What matches the declaration, but may not be what its author expects. */
  readonly warnings: readonly DeclarationProblem[]
  /** The secrets that may differ, and that no step sets. */
  readonly uncompared: readonly DeclarationProblem[]
}

/** With `overwrites`, the steps also set the secrets that cannot be compared. */
export function planChanges(declaration: Declaration, state: ClusterState, overwrites = false): ApplyPlan {
  const { topics, groups, subjects, users, quotas, acls } = declaration
  const present = topics.flatMap(topic => {
    const found = state.topics.get(topic.name)
    return found ? [[topic, found] as const] : []
  })
  const steps = [
    ...topics.filter(({ name }) => !state.topics.has(name)).map(creationOf),
    ...present.flatMap(([topic, found]) => growthOf(topic, found)),
    ...present.flatMap(([topic, found]) => configurationOf('topic', topic, found.config, overwrites)),
    ...groups.flatMap(group => configurationOf('group', group, state.groups.get(group.name)!, overwrites)),
    ...subjects.flatMap(subject => registrationOf(subject, state.subjects.get(subject.name)!)),
    ...users.flatMap(user => passwordChangeOf(user, state.users.get(user.name), overwrites)),
    ...quotas.flatMap(quota => quotaChangeOf(quota, state.quotas.get(entityName(quota.entity)))),
    ...acls
      .filter(({ acl }) => !state.acls.has(aclKey(acl)))
      .map(({ acl, place }) => aclCreationOf(acl, place)),
  ]
  const conflicts = [
    ...present.flatMap(([topic, found]) => conflictsOf(topic, found)),
    ...subjects.flatMap(({ name, place }) =>
      state.subjects
        .get(name)!
        .verdicts.filter(isRefusal)
        .map(verdict => ({ place, message: [summaryOf(verdict), ...verdict.messages].join(': ') })),
    ),
  ]
  const warnings = subjects.flatMap(subject => warningsOf(subject, state.subjects.get(subject.name)!))
  const uncompared = [
    ...users.flatMap(user => uncomparedPasswordOf(user, state.users.get(user.name), overwrites)),
    ...(overwrites ? [] : present).flatMap(([topic, found]) => uncomparedSettingsOf(topic, found.config)),
    ...(overwrites ? [] : groups).flatMap(group =>
      uncomparedSettingsOf(group, state.groups.get(group.name)!),
    ),
  ]
  return { steps, conflicts, warnings, uncompared }
}

const OVERWRITE_ADVICE = 'apply --yes sets it'

function uncomparedPasswordOf(
  { name, place, password }: DeclaredUser,
  present: PasswordComparison | undefined,
  overwrites: boolean,
): DeclarationProblem[] {
  if (!present || isSamePassword(present) !== undefined) return []
  if (typeof password !== 'string') return [{ ...password, message: `not compared: ${password.message}` }]
  const reason = `the password of user ${name} can only be checked on a listener with SCRAM`
  return overwrites ? [] : [{ place, message: `not compared: ${reason}; ${OVERWRITE_ADVICE}` }]
}

function uncomparedSettingsOf({ name, config }: DeclaredResource, present: PresentSettings) {
  return [...config]
    .filter(([setting]) => isHidden(present, setting))
    .map(([setting, { place }]) => ({
      place,
      message: `not compared: the brokers hide ${setting} of ${name}; ${OVERWRITE_ADVICE}`,
    }))
}

function isHidden(present: PresentSettings, setting: string): boolean {
  const found = present.get(setting)
  return found?.isOwn === true && found.value === null
}

/** A listener may offer only one of a user's mechanisms. Then that one speaks for both. */
function isSamePassword(present: PasswordComparison): boolean | undefined {
  const known = [...present.values()].filter(isSame => isSame !== undefined)
  return known.length === 0 ? undefined : !known.includes(false)
}

/** A registry never gives a known schema a new version, so reverting a file does not revert its subject. */
function warningsOf({ name, place }: DeclaredSubject, { verdicts, latestVersion }: PresentSubject) {
  const { version } = verdicts.at(-1)!
  if (version === null || version === latestVersion) return []
  const message = `this schema is version ${version} of subject ${name}, but the latest is ${latestVersion}`
  return [{ place, message }]
}

function creationOf(declared: DeclaredTopic): ApplyStep {
  const { name, place, partitions, replicas } = declared
  const configs = configTextsOf(declared)
  const details = [
    ...(partitions ? [`partitions=${partitions.value}`] : []),
    ...(replicas ? [`replicas=${replicas.value}`] : []),
    ...Array.from(configs, ([setting, value]) => `${setting}=${value}`),
  ]
  const topic = {
    name,
    partitions: partitions?.value ?? -1,
    replicationFactor: replicas?.value ?? -1,
    configs,
  }
  const description = `create topic ${name}${details.length > 0 ? `: ${details.join(', ')}` : ''}`
  return { action: 'create-topic', topic, declared, name, place, description, isCreation: true }
}

function growthOf({ name, partitions }: DeclaredTopic, present: PresentTopic): ApplyStep[] {
  if (!partitions || partitions.value <= present.partitions) return []
  const { value, place } = partitions
  const description = `add partitions to topic ${name}: ${present.partitions} → ${value}`
  const risks = ['keys will map to different partitions, which breaks their ordering and cannot be undone']
  return [{ action: 'add-partitions', partitions: value, name, place, description, isCreation: false, risks }]
}

function conflictsOf({ name, partitions, replicas }: DeclaredTopic, present: PresentTopic) {
  const conflicts: DeclarationProblem[] = []
  if (partitions && partitions.value < present.partitions)
    conflicts.push({
      place: partitions.place,
      message: `topic ${name} has ${present.partitions} partitions, and partitions cannot be removed: declare ${present.partitions} instead of ${partitions.value}`,
    })
  if (replicas && replicas.value !== present.replicas)
    conflicts.push({
      place: replicas.place,
      message:
        `topic ${name} has replication factor ${present.replicas}, and apply does not move replicas: omit ` +
        'replicas to accept any factor, or first run loggerhead cluster balance --replicas ' +
        `${replicas.value} with at least that many brokers`,
    })
  return conflicts
}

/** A value that only equals the default is set too, so that it no longer depends on the brokers' settings. */
function configurationOf(
  kind: ConfigurableKind,
  declared: DeclaredResource,
  present: PresentSettings,
  overwrites: boolean,
) {
  const { name, config } = declared
  const before = (setting: string) => present.get(setting)?.value ?? undefined
  const after = (setting: string) => config.get(setting)?.value ?? before(setting)
  const values = new Map(
    [...configTextsOf(declared)].filter(([setting, value]) => {
      const found = present.get(setting)
      if (!found?.isOwn) return true
      return found.value === null ? overwrites : !isSameValue(kind, setting, found.value, value)
    }),
  )
  const [first] = values.keys()
  if (first === undefined) return []
  const changes = Array.from(values, ([setting, value]) => {
    if (isHidden(present, setting)) return `${setting} (hidden)`
    const origin = present.get(setting)?.isOwn ? '' : ' (default)'
    return `${setting} ${before(setting) || 'none'}${origin} → ${value}`
  })
  const risks = [...(kind === 'topic' ? values.keys() : [])].flatMap(setting => {
    const risk = findRisk(setting, before, after)
    return risk ? [`${setting}: ${risk}`] : []
  })
  const step: ApplyStep = {
    ...{ action: 'configure', kind, values, declared, name, risks },
    place: config.get(first)!.place,
    description: `configure ${kind} ${name}: ${changes.join(', ')}`,
    isCreation: kind === 'group' && ![...present.values()].some(({ isOwn }) => isOwn),
  }
  return [step]
}

function registrationOf(subject: DeclaredSubject, present: PresentSubject): ApplyStep[] {
  const { name, place, compatibility: level } = subject
  const common = { name, place, isCreation: present.latestVersion === undefined }
  const steps: ApplyStep[] = []
  if (level !== undefined && level !== present.compatibility) {
    const description = `set the compatibility of subject ${name}: ${present.compatibility ?? 'default'} → ${level}`
    steps.push({ action: 'set-compatibility', level, description, ...common })
  }
  if (present.verdicts.some(({ version }) => version === null) && !present.verdicts.some(isRefusal)) {
    const description = `register ${common.isCreation ? 'the first version' : 'a new version'} of subject ${name}`
    steps.push({ action: 'register-schema', subject, description, ...common })
  }
  return steps
}

/** Each mechanism takes a request, so an interrupted run can leave a user with only the first one. */
function passwordChangeOf(
  { name, place, password }: DeclaredUser,
  present: PasswordComparison | undefined,
  overwrites: boolean,
): ApplyStep[] {
  const both: number[] = [ScramMechanism.SHA_256, ScramMechanism.SHA_512]
  const common = { password, name, place, isCreation: !present }
  if (!present)
    return [{ action: 'create-user', mechanisms: both, description: `create user ${name}`, ...common }]
  const isSame = isSamePassword(present)
  if (isSame === false || (isSame === undefined && overwrites && typeof password === 'string')) {
    // A mechanism that is known to differ comes last, so that the next run notices an interruption.
    const differs = (mechanism: number) => Number(present.get(mechanism) === false)
    const mechanisms = both.sort((a, b) => differs(a) - differs(b))
    const description = `replace the password of user ${name}${isSame === false ? '' : ': it cannot be compared'}`
    const risks = ['clients with the old password can no longer log in']
    return [{ action: 'replace-password', mechanisms, description, risks, ...common }]
  }
  if (present.has(ScramMechanism.SHA_512)) return []
  const description = `add a password for SCRAM-SHA-512 to user ${name}`
  return [{ action: 'create-user', mechanisms: [ScramMechanism.SHA_512], description, ...common }]
}

function quotaChangeOf(quota: DeclaredQuota, present: ReadonlyMap<string, number> | undefined): ApplyStep[] {
  const changed = [...quota.values].filter(([key, value]) => present?.get(key) !== value)
  if (changed.length === 0) return []
  const name = entityName(quota.entity)
  const changes = changed.map(([key, value]) => `${key} ${present?.get(key) ?? 'none'} → ${value}`)
  const description = `set quotas of ${name}: ${changes.join(', ')}`
  return [{ action: 'set-quotas', quota, name, place: quota.place, description, isCreation: !present }]
}

function aclCreationOf(acl: Acl, place: string): ApplyStep {
  const description = `create ACL ${aclText(acl)}`
  return { action: 'create-acl', acl, name: acl.principal, place, description, isCreation: true }
}
