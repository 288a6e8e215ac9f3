/**
 * Parses YAML into plain values, and remembers the line of each key and item.
 *
 * Invariants:
 * - Every scalar is a string, as it was written (YAML's failsafe schema), so `007` and `no` stay names. An
 *   empty value is null.
 * - No error quotes the file, which might be the wrong one and contain secrets.
 * - Aliases cannot expand a file to more than `VALUES_MAX` values.
 */
import { isAlias, isMap, isScalar, LineCounter, type ParsedNode, parseDocument, type YAMLMap } from 'yaml'
import { isObject } from '../base/arguments.ts'
import { DeclarationError } from './problems.ts'

export type ValuePath = readonly (string | number)[]

/** A declaration whose shape is not checked yet. */
export interface DeclarationSource {
  readonly value: unknown
  /** Returns the place of a value, or of its closest ancestor if it is missing. */
  placeOf(path: ValuePath): string
}

const VALUES_MAX = 1_000_000
const MERGE_KEY = '<<'

/** Throws a `DeclarationError` if the text is not one YAML document. `file` is its name in errors. */
export function parseYaml(text: string, file: string): DeclarationSource {
  const lineCounter = new LineCounter()
  const placeAt = (position: number) => {
    const { line, col } = lineCounter.linePos(position)
    return `${file}:${line}:${col}`
  }
  // The library's own check for duplicate keys takes quadratic time.
  const options = { schema: 'failsafe', uniqueKeys: false, prettyErrors: false, lineCounter } as const
  const { contents, errors, warnings } = parseDocument(text, options)
  // Later errors usually follow from the first one.
  const [error] = [...errors, ...warnings]
  if (error) {
    const message = SYNTAX_ADVICE[error.code] ?? `invalid YAML: ${error.message.split(/: ["']?\S/)[0]}`
    throw new DeclarationError([{ place: placeAt(error.pos[0]), message }])
  }
  const reader = new NodeReader(placeAt)
  const value = reader.read(contents)
  return { value, placeOf: path => placeAt(reader.positionOf(value, path)) }
}

const SYNTAX_ADVICE: Readonly<Record<string, string>> = {
  MULTIPLE_DOCS: 'the file must contain one YAML document: remove this separator',
  BAD_ALIAS: "an alias requires a name; to match all resources, write '*' in quotes",
  TAG_RESOLVE_FAILED: 'tags are not supported: remove this one, or put the value in quotes',
}

class NodeReader {
  readonly #placeAt: (position: number) => string
  readonly #positions = new WeakMap<object, Map<string, number>>()
  readonly #anchors = new Map<string, { value: unknown; count: number }>()
  #count = 0

  constructor(placeAt: (position: number) => string) {
    this.#placeAt = placeAt
  }

  read(node: ParsedNode | null): unknown {
    if (node === null) return null
    if (isAlias(node)) {
      const anchor = this.#anchors.get(node.source)
      if (!anchor) this.#refuse(node, 'this alias has no preceding anchor; quote strings that start with *')
      this.#count += anchor.count
      if (this.#count > VALUES_MAX) this.#refuse(node, `aliases expand to more than ${VALUES_MAX} values`)
      return anchor.value
    }
    const before = this.#count++
    const value = isScalar(node)
      ? node.type === 'PLAIN' && node.source === ''
        ? null
        : node.source
      : isMap(node)
        ? this.#readMap(node)
        : this.#readList(node.items)
    if (node.anchor) this.#anchors.set(node.anchor, { value, count: this.#count - before })
    return value
  }

  positionOf(root: unknown, path: ValuePath): number {
    let position = 0
    let value = root
    for (const key of path) {
      const found = this.#positions.get(value as object)?.get(String(key))
      if (found === undefined) break
      position = found
      value = Reflect.get(value as object, key)
    }
    return position
  }

  #readList(items: readonly ParsedNode[]): unknown[] {
    const list = items.map(item => this.read(item))
    this.#positions.set(list, new Map(items.map(({ range }, index) => [String(index), range[0]])))
    return list
  }

  #readMap({ items }: YAMLMap.Parsed): object {
    const map: Record<string, unknown> = Object.create(null)
    const positions = new Map<string, number>()
    const written = new Set<string>()
    for (const { key, value: node } of items) {
      const name = this.read(key)
      if (typeof name !== 'string') this.#refuse(key, 'a key must be a string')
      if (written.has(name)) this.#refuse(key, `${name} is declared twice`)
      written.add(name)
      const value = this.read(node)
      if (name !== MERGE_KEY) {
        map[name] = value
        positions.set(name, key.range[0])
        continue
      }
      for (const merged of [value].flat()) {
        if (!isObject(merged)) this.#refuse(key, `${MERGE_KEY} requires a mapping, or a list of mappings`)
        for (const [inner, position] of this.#positions.get(merged)!) {
          if (inner in map) continue
          map[inner] = Reflect.get(merged, inner)
          positions.set(inner, position)
        }
      }
    }
    this.#positions.set(map, positions)
    return map
  }

  #refuse(node: ParsedNode, message: string): never {
    throw new DeclarationError([{ place: this.#placeAt(node.range[0]), message }])
  }
}
