/** The config and the mode of a scope: a subject, a context, or the whole registry. */
import type { CompatibilityDirections } from '../../../schemas/tasks.ts'
import { readMetadata, readRuleSet } from './annotations.ts'
import { flag, type JsonFields, optional, text, unlessEmpty, word } from './fields.ts'

export const COMPATIBILITY_LEVELS = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const
export type CompatibilityLevel = (typeof COMPATIBILITY_LEVELS)[number]

/** Only a record of Confluent's commercial registry has FORWARD. */
export const REGISTRY_MODES = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT', 'FORWARD'] as const
export type RegistryMode = (typeof REGISTRY_MODES)[number]

export type ScopeConfig = Partial<ReturnType<typeof readConfig>>

/** Reads a config. Its fields have the names and the order of Confluent's JSON. */
export function readConfig(fields: JsonFields) {
  const some = (name: string) => unlessEmpty(optional(fields, name, text))
  return {
    alias: some('alias'),
    aliasForDeks: some('aliasForDeks'),
    normalize: optional(fields, 'normalize', flag),
    validateFields: optional(fields, 'validateFields', flag),
    validateNewSchemas: optional(fields, 'validateNewSchemas', flag),
    validateRules: optional(fields, 'validateRules', flag),
    compatibilityLevel: optional(fields, 'compatibilityLevel', word(COMPATIBILITY_LEVELS)),
    compatibilityPolicy: some('compatibilityPolicy')?.toUpperCase(),
    compatibilityGroup: some('compatibilityGroup'),
    defaultMetadata: optional(fields, 'defaultMetadata', readMetadata),
    overrideMetadata: optional(fields, 'overrideMetadata', readMetadata),
    defaultRuleSet: optional(fields, 'defaultRuleSet', readRuleSet),
    overrideRuleSet: optional(fields, 'overrideRuleSet', readRuleSet),
  }
}

/** Returns what a config demands of a new version, and whether of more old ones than the latest. */
export function compatibilityOf({
  compatibilityLevel: level = 'NONE',
  compatibilityPolicy,
}: ScopeConfig): CompatibilityDirections & { isTransitive: boolean } {
  return {
    isBackward: /^(?:BACKWARD|FULL)/.test(level),
    isForward: /^(?:FORWARD|FULL)/.test(level),
    isTransitive: level.endsWith('_TRANSITIVE'),
    isLenient: compatibilityPolicy === 'LENIENT',
  }
}

export function isImporting(mode: RegistryMode): boolean {
  return mode === 'IMPORT' || mode === 'FORWARD'
}
