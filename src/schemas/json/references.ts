/**
 * Finds what a `$ref` refers to: a part of the schema, or of one of its dependencies. Nothing is ever
 * fetched.
 *
 * Confluent reads drafts up to 7 with one library, and later drafts with another. They resolve references
 * in slightly different ways, and the draft of the main schema decides for all its dependencies.
 */
import { isJsonArray, isJsonObject, type Json, JsonNumber } from '../../base/json/json-parser.ts'
import { cite, type SchemaBudget, type SchemaDependency, SchemaError } from '../format.ts'
import { CHARACTERS_PER_STEP, readSchema } from './json-text.ts'

/** Confluent makes no difference between 2019-09 and 2020-12. */
export type JsonSchemaDraft = 4 | 6 | 7 | 2020

interface Document {
  readonly draft: JsonSchemaDraft
  /** The values that have an id or an anchor, by its URI. The root is also at `#`. */
  readonly named: Map<string, SchemaLocation>
}

/** A value in a document. */
export interface SchemaLocation {
  readonly json: Json
  readonly document: Document
  /** The URI against which its references are resolved. It is empty if the schema has no id. */
  readonly base: string
  readonly parent: SchemaLocation | undefined
  /** Its key or index in the parent. A root has the name of its document, which the main schema lacks. */
  readonly key: string
}

const DIALECT =
  /^https?:\/\/json-schema\.org\/(?:draft-0([467])\/schema|(schema)|draft\/20(?:19-09|20-12)\/schema#?$)/
const ILLEGAL_IN_URI = /[\s"<>\\^`{|}\u0000-\u001f]|%(?![\da-f]{2})|#[^#]*#/i

/** Returns a place as a JSON pointer, such as `#/properties/id` or `address.json#/required`. */
export function pointerOf({ parent, key }: SchemaLocation): string {
  if (!parent) return `${key}#`
  return `${pointerOf(parent)}/${key.slice(0, 200).replaceAll('~', '~0').replaceAll('/', '~1')}`
}

export function failAt(place: SchemaLocation, problem: string): never {
  throw new SchemaError(`${pointerOf(place)} ${problem}`)
}

export class SchemaDocuments {
  readonly root: SchemaLocation
  readonly #budget: SchemaBudget
  readonly #isModern: boolean
  /** The dependencies by their URIs. A dependency is parsed when the first reference to it is followed. */
  readonly #dependencies = new Map<string, SchemaDependency>()
  readonly #opened = new Map<string, SchemaLocation>()

  constructor(json: Json, dependencies: readonly SchemaDependency[], budget: SchemaBudget) {
    const draft = draftOf(json) ?? 7
    this.#budget = budget
    this.#isModern = draft === 2020
    this.root = this.#open(json, '', '', draft)
    for (const dependency of dependencies) {
      const { name } = dependency
      const uris = this.#isModern ? [name, `./${name}`] : [this.#resolve(this.root.base, name)]
      for (const uri of uris) this.#dependencies.set(uri, dependency)
    }
  }

  /** Returns the place of a member of an object or a list. */
  child(parent: SchemaLocation, key: string, json: Json): SchemaLocation {
    this.#budget.spend()
    const { document } = parent
    return { json, document, base: this.#baseOf(json, parent.base, document.draft), parent, key }
  }

  /** Returns the place to which the value of a `$ref` refers. */
  follow(place: SchemaLocation): SchemaLocation {
    const reference = place.json as string
    if (ILLEGAL_IN_URI.test(reference))
      failAt(place, 'is not a valid URI: percent-encode special characters, as in `%20`')
    const isName = this.#isModern && this.#dependencies.has(reference.split('#')[0]!)
    const uri = isName ? reference : this.#resolve(place.base, reference)
    const [address = '', fragment = ''] = uri.split('#')
    const { named, draft } = place.document
    const own = named.get(uri) ?? (this.#isModern ? this.root.document.named.get(uri) : undefined)
    if (own) return own
    const isLocal = reference.startsWith('#')
    const start =
      (isLocal && !this.#isModern ? undefined : named.get(address)) ??
      (isLocal ? named.get('#') : this.#dependency(address, draft))
    if (!start)
      failAt(
        place,
        `refers to ${cite(address)}, which is never fetched: register it, and add it to \`references\``,
      )
    const anchored = this.#isModern ? start.document.named.get(`${start.base}#${fragment}`) : undefined
    const target = anchored ?? this.#descend(start, fragment)
    return target ?? failAt(place, `refers to ${cite(reference)}, which does not exist`)
  }

  #dependency(uri: string, draft: JsonSchemaDraft): SchemaLocation | undefined {
    const dependency = this.#dependencies.get(uri)
    if (!dependency || this.#opened.has(uri)) return this.#opened.get(uri)
    const json = readSchema(dependency.text, this.#budget)
    const declared = draftOf(json)
    const own = this.#isModern || declared === 2020 ? undefined : declared
    if (draft === 4 && !own && isJsonObject(json) && json.has('$schema'))
      throw new SchemaError(
        `a schema of draft 4 cannot refer to ${cite(dependency.name)}, whose draft is not 4, 6 or 7`,
      )
    const root = this.#open(json, dependency.name, uri, own ?? draft)
    this.#opened.set(uri, root)
    return root
  }

  #open(sent: Json, name: string, uri: string, draft: JsonSchemaDraft): SchemaLocation {
    const json = withDefs(sent)
    const document = { draft, named: new Map<string, SchemaLocation>() }
    const root = { json, document, base: this.#baseOf(json, uri, draft), parent: undefined, key: name }
    document.named.set('#', root)
    this.#index(root)
    return root
  }

  /** Notes the ids and anchors in a value. */
  #index(place: SchemaLocation): void {
    const { json, document, base } = place
    if (json instanceof JsonNumber && (json.text.length > 1_000 || /e[+-]?0*[1-9]\d{9}/i.test(json.text)))
      failAt(place, 'has too many digits')
    if (!isJsonObject(json) && !isJsonArray(json)) return
    if (isJsonObject(json)) {
      const uris = idOf(json, document.draft) === undefined ? [] : [base]
      for (const anchor of this.#isModern ? [json.get('$anchor'), json.get('$dynamicAnchor')] : [])
        if (typeof anchor === 'string') uris.push(this.#resolve(base, `#${anchor}`))
      for (const uri of new Set(uris)) {
        const other = document.named.get(uri)
        if (!other) document.named.set(uri, place)
        else if (this.#isModern && other.json === json)
          failAt(place, 'has an id or an anchor, so it must be in `$defs` and not in `definitions`')
        else if (this.#isModern) failAt(place, `has the same id or anchor as ${pointerOf(other)}`)
      }
    }
    for (const [key, member] of json.entries()) {
      if (typeof member !== 'object') continue
      if (!this.#isModern || (key !== 'enum' && key !== 'const'))
        this.#index(this.child(place, String(key), member))
    }
  }

  #descend(start: SchemaLocation, pointer: string): SchemaLocation | undefined {
    const [first, ...segments] = pointer.split('/')
    // Up to draft 7, Confluent takes an unknown anchor for the root.
    if (first !== '' && this.#isModern) return undefined
    let place = start
    for (const segment of segments) {
      const key = decodeSegment(segment)
      const { json } = place
      const member = isJsonObject(json) ? json.get(key) : isJsonArray(json) ? json[Number(key)] : undefined
      if (member === undefined) return undefined
      place = this.child(place, key, member)
    }
    return place
  }

  #baseOf(json: Json, outer: string, draft: JsonSchemaDraft): string {
    const id = idOf(json, draft)
    if (id === undefined) return outer
    if (ILLEGAL_IN_URI.test(id)) throw new SchemaError(`the id ${cite(id)} is not a valid URI`)
    return this.#resolve(outer, id).replace(/#$/, '')
  }

  /** Resolves a reference as RFC 3986 does, except that the base may be relative too. */
  #resolve(base: string, reference: string): string {
    this.#budget.spend(Math.ceil((base.length + reference.length) / CHARACTERS_PER_STEP))
    if (reference.startsWith('#')) return base.split('#')[0] + reference
    const [, scheme = '', host = '', path] = /^([a-z][\w+.-]*:)?(\/\/[^/?#]*)?([^?#]*)/i.exec(base)!
    const isOpaque = scheme !== '' && host === '' && !path!.startsWith('/')
    if (isOpaque || /^[a-z][\w+.-]*:/i.test(reference) || (base === '' && !this.#isModern)) return reference
    if (reference.startsWith('/')) return scheme + (reference.startsWith('//') ? '' : host) + reference
    const [relative] = reference.split('#')
    const segments = (path || (host && '/')).split('/').slice(0, -1)
    for (const segment of relative!.split('/')) {
      if (segment === '..' && segments.at(-1) && segments.at(-1) !== '..') segments.pop()
      else if (segment !== '.') segments.push(segment)
    }
    return scheme + host + segments.join('/') + reference.slice(relative!.length)
  }
}

function draftOf(json: Json): JsonSchemaDraft | undefined {
  const dialect = isJsonObject(json) ? json.get('$schema') : undefined
  if (dialect === undefined || dialect === null) return undefined
  if (typeof dialect !== 'string') throw new SchemaError('#/$schema must be a string')
  const match = DIALECT.exec(dialect)
  if (!match) return undefined
  return match[1] ? (Number(match[1]) as JsonSchemaDraft) : match[2] ? 4 : 2020
}

function idOf(json: Json, draft: JsonSchemaDraft): string | undefined {
  const id = isJsonObject(json) ? json.get(draft === 4 ? 'id' : '$id') : undefined
  return typeof id === 'string' ? id : undefined
}

/** Adds a document's `definitions` to its `$defs`, where Confluent finds them too. */
function withDefs(json: Json): Json {
  if (!isJsonObject(json)) return json
  const [definitions, defs = new Map()] = [json.get('definitions'), json.get('$defs')]
  if (!isJsonObject(definitions) || definitions.size === 0 || !isJsonObject(defs)) return json
  return new Map(json).set('$defs', new Map([...definitions, ...defs]))
}

function decodeSegment(segment: string): string {
  // Confluent decodes a pointer like a form, in which a plus is a space.
  const decoded = /[%+]/.test(segment)
    ? new URLSearchParams(`=${segment.replaceAll('&', '%26')}`).get('')!
    : segment
  return decoded.replaceAll('~1', '/').replaceAll('~0', '~')
}
