/**
 * The metadata and the rules that a schema may have beside its text. The registry stores and merges them, and
 * only clients run the rules.
 *
 * Invariant: each value has one form, with sorted keys and without empty parts. So its JSON identifies it,
 * and is that of Confluent's records.
 */
import { RegistryError } from './errors.ts'
import {
  flag,
  type JsonFieldReader,
  listOf,
  mapOf,
  object,
  optional,
  sortedEntries,
  text,
  textSet,
  unlessEmpty,
  word,
} from './fields.ts'

export interface SchemaAnnotations {
  readonly metadata?: SchemaMetadata | undefined
  readonly ruleSet?: RuleSet | undefined
}

export type SchemaMetadata = ReturnType<typeof readMetadata>
export type RuleSet = ReturnType<typeof readRuleSet>
type Rule = ReturnType<typeof readRule>

/** The property in which a schema has its own version, if its registration has named one. */
export const VERSION_PROPERTY = 'confluent:version'

export function readMetadata(value: unknown, name = 'metadata') {
  const fields = object(value, name)
  return {
    tags: unlessEmpty(optional(fields, 'tags', mapOf(textSet))),
    properties: unlessEmpty(optional(fields, 'properties', mapOf(text))),
    sensitive: unlessEmpty(optional(fields, 'sensitive', textSet)),
  }
}

export function readRuleSet(value: unknown, name = 'ruleSet') {
  const fields = object(value, name)
  const rules = (list: string) => unlessEmpty(optional(fields, list, listOf(readRule)))
  return {
    migrationRules: rules('migrationRules'),
    domainRules: rules('domainRules'),
    encodingRules: rules('encodingRules'),
    enableAt: optional(fields, 'enableAt', text),
  }
}

const MIGRATION_MODES = ['UPGRADE', 'DOWNGRADE', 'UPDOWN']

function readRule(value: unknown, name: string) {
  const fields = object(value, name)
  const some = <T extends string | object>(name: string, read: JsonFieldReader<T>) =>
    unlessEmpty(optional(fields, name, read))
  return {
    name: some('name', text),
    doc: some('doc', text),
    kind: some('kind', word(['TRANSFORM', 'CONDITION'])) ?? 'TRANSFORM',
    mode: some('mode', word([...MIGRATION_MODES, 'WRITE', 'READ', 'WRITEREAD'])) ?? 'WRITEREAD',
    type: some('type', text),
    tags: some('tags', textSet),
    params: some('params', mapOf(text)),
    expr: some('expr', text),
    onSuccess: some('onSuccess', text),
    onFailure: some('onFailure', text),
    disabled: optional(fields, 'disabled', flag) ?? false,
  }
}

export function ruleSetRulesOf({
  migrationRules = [],
  domainRules = [],
  encodingRules = [],
}: Partial<RuleSet> = {}): Rule[] {
  return [...migrationRules, ...domainRules, ...encodingRules]
}

/** Throws if a client could not run the rules. */
export function requireRunnable(ruleSet: RuleSet | undefined): void {
  const names = new Set<string>()
  for (const [index, { name, type, mode }] of ruleSetRulesOf(ruleSet).entries()) {
    const refuse = (remedy: string) => new RegistryError('INVALID_RULES', `rule ${name ?? index}: ${remedy}`)
    if (!name || names.has(name)) throw refuse('give it a unique name')
    if (!type) throw refuse('give it a type')
    if (MIGRATION_MODES.includes(mode) !== index < (ruleSet!.migrationRules?.length ?? 0))
      throw refuse(
        `migrationRules must use the modes ${MIGRATION_MODES.join(', ')}, and other rules must not`,
      )
    names.add(name)
  }
}

/**
 * Returns the annotations of some layers together. A later layer wins, property by property and rule by rule.
 */
export function mergeAnnotations(...layers: SchemaAnnotations[]): SchemaAnnotations {
  const metadata = layers.flatMap(layer => layer.metadata ?? [])
  const ruleSets = layers.flatMap(layer => layer.ruleSet ?? [])
  const entries = (name: 'tags' | 'properties') =>
    Object.fromEntries(metadata.flatMap(one => Object.entries(one[name] ?? {})))
  const rules = (list: Exclude<keyof RuleSet, 'enableAt'>) => {
    const all = ruleSets.flatMap(one => one[list] ?? [])
    const lastPlaces = new Map(all.map(({ name }, at) => [name, at]))
    return all.filter(({ name }, at) => at === lastPlaces.get(name))
  }
  return {
    metadata:
      metadata[0] &&
      readMetadata({
        tags: entries('tags'),
        properties: entries('properties'),
        sensitive: metadata.flatMap(one => one.sensitive ?? []),
      }),
    ruleSet:
      ruleSets[0] &&
      readRuleSet({
        migrationRules: rules('migrationRules'),
        domainRules: rules('domainRules'),
        encodingRules: rules('encodingRules'),
        enableAt: ruleSets.findLast(one => one.enableAt)?.enableAt,
      }),
  }
}

/** Returns metadata with another value of `VERSION_PROPERTY`, or without any. */
export function withVersion(
  metadata: SchemaMetadata | undefined,
  version: number | undefined,
): SchemaMetadata {
  const { [VERSION_PROPERTY]: _, ...others } = metadata?.properties ?? {}
  return readMetadata({
    ...metadata,
    properties: { ...others, ...(version && { [VERSION_PROPERTY]: version }) },
  })
}

export function propertyOf({ metadata }: SchemaAnnotations, name: string): string | undefined {
  return metadata?.properties && Object.hasOwn(metadata.properties, name)
    ? metadata.properties[name]
    : undefined
}

/** Returns what annotations add to the GUID of a schema. */
export function guidInputOf({ metadata, ruleSet }: SchemaAnnotations): string {
  const ofMetadata = metadata && [
    '\x01',
    sortedEntries(metadata.tags),
    sortedEntries(metadata.properties),
    metadata.sensitive,
  ]
  const ofRule = (rule: Rule) => [
    rule.name,
    rule.doc,
    rule.kind,
    rule.mode,
    rule.type,
    rule.tags,
    sortedEntries(rule.params),
    rule.expr,
    rule.onSuccess,
    rule.onFailure,
    rule.disabled ? '\x01' : '',
  ]
  const ofRules = ruleSet && ['\x01', ruleSetRulesOf(ruleSet).map(ofRule), ruleSet.enableAt]
  return [ofMetadata, ofRules].flat(5).join('')
}
