/**
 * Writes and reads the XML of S3. Text is never trimmed or converted, because it may be a key.
 *
 * Invariant: the parser, which recurses and does not pause, gets only small and shallow pieces of a document.
 */

import { parseXml, XmlElement, XmlText } from '@rgrove/parse-xml'
import type { HttpResponse } from '../../../base/http/http.ts'
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import { s3Error } from '../state/errors.ts'
import type { S3Call } from './operation.ts'

/**
 * Elements by name. An array repeats its element, and undefined leaves it out. Attributes may follow a name.
 * The content of the name `''` has no element around it, so it can mix several names.
 */
export interface XmlFields {
  readonly [name: string]: XmlValue | readonly XmlValue[]
}

type XmlValue = string | number | boolean | Date | XmlFields | undefined

const NAMESPACE = 'http://s3.amazonaws.com/doc/2006-03-01/'
const ENTITIES: Record<string, string> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' }
const ESCAPED = /[&<>"]|[^ -\ufffd]/g

/**
 * @example
 * xmlResponse('Tagging', { TagSet: { Tag: tags.map(([Key, Value]) => ({ Key, Value })) } })
 */
export function xmlResponse(
  root: string,
  content: XmlValue,
  headers?: HttpResponse['headers'],
): HttpResponse {
  // Some clients do not recognize an error that has a namespace.
  const element = elementOf(root === 'Error' ? root : `${root} xmlns="${NAMESPACE}"`, content)
  const body = `<?xml version="1.0" encoding="UTF-8"?>\n${element}`
  return { status: 200, headers: { 'content-type': 'application/xml', ...headers }, body }
}

function elementOf(name: string, value: XmlValue | readonly XmlValue[]): string {
  if (value === undefined) return ''
  if (Array.isArray(value)) return value.map(one => elementOf(name, one)).join('')
  let content = ''
  if (typeof value === 'string') content = value.replace(ESCAPED, referenceTo)
  else if (typeof value !== 'object') content = `${value}`
  else if ('toISOString' in value) content = (value as Date).toISOString()
  else for (const child in value) content += elementOf(child, (value as XmlFields)[child])
  const space = name.indexOf(' ')
  return name === '' ? content : `<${name}>${content}</${space < 0 ? name : name.slice(0, space)}>`
}

/** XML 1.0 forbids most control characters even so. Amazon sends them too, unless names are encoded. */
function referenceTo(character: string): string {
  return ENTITIES[character] ?? `&#x${character.charCodeAt(0).toString(16)};`
}

/** An element that a client has sent. Its methods throw MalformedXML. */
export class XmlNode {
  /** Without the prefix of a namespace. */
  readonly name: string
  readonly children: readonly XmlNode[]
  /** The text outside the children. */
  readonly #text: string

  constructor(element: XmlElement, earlier: readonly XmlNode[] = []) {
    const elements = element.children.filter(child => child instanceof XmlElement)
    this.name = element.name.slice(element.name.indexOf(':') + 1)
    this.children = earlier.concat(elements.map(child => new XmlNode(child)))
    this.#text = element.children.map(child => (child instanceof XmlText ? child.text : '')).join('')
  }

  /** Throws if the element has children. Taken for empty, a prefix would match all keys. */
  get text(): string {
    if (this.children.length > 0) throw malformedXml(`${this.name} cannot contain elements.`)
    return this.#text
  }

  all(name: string): XmlNode[] {
    return this.children.filter(child => child.name === name)
  }

  /** Returns a child that may occur once. */
  find(name: string): XmlNode | undefined {
    const [first, second] = this.all(name)
    if (second) throw malformedXml(`${this.name} has more than one ${name}.`)
    return first
  }

  /** Returns a child that must occur once. */
  require(name: string): XmlNode {
    const child = this.find(name)
    if (!child) throw malformedXml(`${this.name} requires ${name}.`)
    return child
  }

  /** Throws NotImplemented for a child with another name, and refuses text, so that nothing is ignored. */
  only(...names: string[]): this {
    if (this.#text.trim() !== '') throw malformedXml(`${this.name} cannot contain text.`)
    const other = this.children.find(({ name }) => !names.includes(name))
    if (other) throw s3Error('NotImplemented', `Loggerhead does not implement ${other.name} in ${this.name}.`)
    return this
  }
}

export function malformedXml(message?: string) {
  return s3Error('MalformedXML', message)
}

/**
 * Reads the body of a request, whose root must have a name.
 *
 * @example
 * const keys = (await readXml(call, 'Delete', 2 << 20)).all('Object').map(one => one.require('Key').text)
 */
export async function readXml(call: S3Call, root: string, bytesMax = 64 << 10): Promise<XmlNode> {
  const { host, xmlParser, signal } = call
  const body = await call.readBody(bytesMax)
  const parse = () => parseDocument(body, root, host.backgroundWork)
  if (body.length <= PIECE_LENGTH) return parse()
  // A tree can take thirty times the memory of its text, so large documents wait for each other.
  return xmlParser.run(() => (signal.aborted ? Promise.reject(s3Error('IncompleteBody')) : parse()))
}

const DEPTH_MAX = 16
const MARKUPS_MAX = 200_000
/** A piece ends with the first child of the root that ends after this length. */
const PIECE_LENGTH = 8 << 10
const PIECE_LENGTH_MAX = 72 << 10
const PIECE_MARKUPS_MAX = 4_000
/** A comment, a CDATA section, an instruction, a tag, or a stray `<`. No alternative reads a text twice. */
const MARKUP =
  /<!--.*?(?:-->|$)|<!\[CDATA\[.*?(?:\]\]>|$)|<\?.*?(?:\?>|$)|(<(?!!)(?:[^<>"']|"[^<"]*"|'[^<']*'){1,1000}>)|</gs

export async function parseDocument(body: Buffer, root: string, budget: SchedulingGroup): Promise<XmlNode> {
  const text = body.toString()
  if (text.includes('\ufffd') && !body.equals(Buffer.from(text))) throw malformedXml('The XML is not UTF-8.')
  const earlier: XmlNode[] = []
  /** The text up to the end of the root's first tag, and the start of what is not parsed yet. */
  let head = ''
  let from = 0
  let depth = 0
  let count = 0
  let countMax = PIECE_MARKUPS_MAX
  for (const { 0: markup, 1: tag, index } of text.matchAll(MARKUP)) {
    const end = index + markup.length
    if (markup === '<') throw malformedXml() // such as a DOCTYPE
    if (tag && !tag.endsWith('/>')) depth += tag[1] === '/' ? -1 : 1
    if (depth > DEPTH_MAX || ++count > countMax || end - from > PIECE_LENGTH_MAX)
      throw malformedXml('The XML is too deep or too large.')
    if (depth === 0 && head) break
    if (depth !== 1 || (head && end - from < PIECE_LENGTH)) continue
    if (head) earlier.push(...parse(`<_>${text.slice(from, end)}</_>`).children)
    else head = text.slice(0, end)
    from = end
    countMax = Math.min(MARKUPS_MAX, count + PIECE_MARKUPS_MAX)
    await budget.pause()
  }
  if (text.length - from > PIECE_LENGTH_MAX) throw malformedXml('The XML is too large.')
  const node = parse(head + text.slice(from), earlier)
  if (node.name !== root) throw malformedXml(`The root of the XML must be ${root}.`)
  return node
}

function parse(text: string, earlier?: readonly XmlNode[]): XmlNode {
  try {
    return new XmlNode(parseXml(text).root!, earlier)
  } catch {
    throw malformedXml()
  }
}
