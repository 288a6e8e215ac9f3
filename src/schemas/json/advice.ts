/**
 * Turns what the comparison has found into sentences for the author of the new schema.
 *
 * A finding always means that the reader is stricter than the writer. So the advice is to loosen a new
 * reader, or to tighten a new writer. A path is a place in the text of the new schema, or of one of its
 * dependencies.
 */
import { isJsonObject } from '../../base/json/json-parser.ts'
import { cite, type SchemaDifference } from '../format.ts'
import { printJsonSchema } from './json-text.ts'
import { pointerOf } from './references.ts'
import { isSplit, type SchemaShape } from './shapes.ts'

export interface ComparisonFinding {
  readonly kind: string
  readonly reader: SchemaShape
  readonly writer: SchemaShape
  readonly keyword: string | undefined
  /** The property, position or value that it is about. */
  readonly name: string | undefined
  /** The finding inside a member of a combinator that has led to this one. */
  readonly cause: ComparisonFinding | undefined
}

/** The first row whose pattern matches the kind applies. The words in capitals are replaced. */
const ADVICE: readonly [kind: RegExp, toReader: string, toWriter: string][] = [
  [
    /^REQUIRED_ATTRIBUTE/,
    'the property NAME is now required: add a default to it, or leave it optional',
    'the old schema requires the property NAME: keep it in `required`',
  ],
  [
    /^REQUIRED.*UNOPEN/,
    'the new property NAME is required: add a default to it, or make it optional',
    'the old schema requires the property NAME: keep it',
  ],
  [
    /^REQUIRED_PROPERTY_ADDED_TO_OPEN/,
    'old records may lack the new property NAME, or have any value in it: remove it, or give it a default and set `compatibilityPolicy` to LENIENT',
    'the old schema requires the property NAME: keep it',
  ],
  [
    /PROPERTY.*ADDED_TO_OPEN/,
    'the old schema allows additional properties, so old records may have any value in the new property NAME: remove it, make its schema `{}`, or set `compatibilityPolicy` to LENIENT',
    'without the property NAME, new records may have any value there: keep it, or set `additionalProperties` to false',
  ],
  [
    /^ITEM_ADDED_TO_OPEN/,
    'old records may have any value at position NAME: remove the schema of this position, or make it `{}`',
    'the old schema restricts position NAME: keep the schema of this position',
  ],
  [
    /_ADDED_NOT_COVERED/,
    'the new WHAT NAME must accept all that the old schema allowed there: widen its schema, or remove it',
    'without the WHAT NAME, records may have values there that the old schema rejects: keep it',
  ],
  [
    /_REMOVED_NOT_COVERED/,
    'without the WHAT NAME, the new schema rejects values that old records have there: keep it',
    'the new WHAT NAME allows more than the old schema did there: narrow its schema, or remove it',
  ],
  [
    /_REMOVED_FROM_CLOSED/,
    'old records may have the WHAT NAME, which the new schema does not allow: keep it',
    'the old schema does not allow the new WHAT NAME: remove it',
  ],
  [
    /^DEPENDENCY/,
    'the new schema is stricter about records that have the property NAME: restore its old dependencies',
    'the old schema is stricter about records that have the property NAME: keep its dependencies',
  ],
  [
    /^TYPE_NARROWED/,
    'old records may contain fractional numbers: change `integer` back to `number`',
    'the old schema accepts only integers: keep the type `integer`',
  ],
  [
    /^TYPE_CHANGED|^COMBINED_TYPE_CHANGED/,
    'the old schema has OLD, and the new one has NEW: restore the old form',
    'the old schema has OLD, and the new one has NEW: restore the old form',
  ],
  [
    /^SUM/,
    'the new schema has fewer alternatives than the old one: keep them all',
    'the new schema has more alternatives than the old one: remove the new ones',
  ],
  [
    /^PRODUCT/,
    'the old schema has OLD, and the new one has NEW: remove the added conditions',
    'the old schema has OLD, and the new one has NEW: keep all conditions',
  ],
  [
    /^COMBINED/,
    'a member of OLD has no compatible counterpart in the new schema: restore it',
    'a member of NEW has no compatible counterpart in the old schema: restore the old members',
  ],
]

export function describeFinding(finding: ComparisonFinding, newer: 'reader' | 'writer'): SchemaDifference {
  let root = finding
  while (root.cause) root = root.cause
  const { keyword, name } = root
  const { json } = root[newer].schema.place
  const value = keyword !== undefined && isJsonObject(json) ? json.get(keyword) : undefined
  let place = root[newer].schema.place
  if (value !== undefined) place = { ...place, parent: place, key: keyword! }
  if (name !== undefined && isJsonObject(value) && value.has(name))
    place = { ...place, parent: place, key: name }
  return { kind: finding.kind, path: pointerOf(place), advice: adviceOf(root, newer) }
}

function adviceOf(finding: ComparisonFinding, newer: 'reader' | 'writer'): string {
  const { kind, keyword = '', name = '' } = finding
  const [now, before] =
    newer === 'reader' ? [finding.reader, finding.writer] : [finding.writer, finding.reader]
  if (keyword === 'enum')
    return newer === 'reader'
      ? `old records may have the value ${cite(name)}: keep it in \`enum\``
      : `the old schema does not allow the value ${cite(name)}: remove it from \`enum\``
  const row = ADVICE.find(([pattern]) => pattern.test(kind))
  if (row) {
    const what = kind.startsWith('ITEM') ? 'position' : 'property'
    const words: Record<string, string> = {
      NAME: cite(name),
      WHAT: what,
      OLD: formOf(before),
      NEW: formOf(now),
    }
    return row[newer === 'reader' ? 1 : 2].replaceAll(/NAME|WHAT|OLD|NEW/g, word => words[word]!)
  }
  const [current, old] = [settingOf(now, keyword), settingOf(before, keyword)]
  const problem =
    newer === 'reader' ? 'may reject old records' : 'allows records that the old schema may reject'
  if (!current)
    return old
      ? `without ${old}, the new schema ${problem}: keep it`
      : `the new schema ${problem}: restore its \`contains\``
  return `${current} ${problem}: ${old ? `change it back to ${old}` : 'remove it'}`
}

/** Returns a keyword with its value, if the schema has it. */
function settingOf({ schema }: SchemaShape, keyword: string): string | undefined {
  const { json, document } = schema.place
  const name = keyword === 'additionalItems' && document.draft === 2020 ? 'items' : keyword
  const value = isJsonObject(json) ? json.get(name) : undefined
  if (value === undefined) return undefined
  const isLarge = Array.isArray(value) || isJsonObject(value)
  return cite(`"${name}": ${isLarge ? '…' : printJsonSchema(value, 'as sent')}`)
}

function formOf(shape: SchemaShape): string {
  const { kind, keywords, members } = shape
  if (isSplit(shape)) return members!.map(formOf).join(' with ')
  if (keywords.type !== undefined) return `the type ${cite([keywords.type].flat().join(' or '))}`
  if (members) return `\`${kind}\` with ${members.length} ${members.length === 1 ? 'member' : 'members'}`
  if (kind === 'any') return 'a schema that accepts everything'
  if (kind === 'none') return '`false`'
  return kind === '$ref' ? 'a `$ref` to another `$ref`' : `\`${Object.keys(keywords)[0]}\``
}
