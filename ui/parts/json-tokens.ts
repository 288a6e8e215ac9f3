/**
 * Reads JSON as a flat row of tokens, and never as values. So numbers keep their digits, keys keep their
 * order, and no nesting is too deep. A text that is cut off or invalid does no harm.
 */

export interface Token {
  readonly kind: 'key' | 'string' | 'number' | 'word' | 'open' | 'close' | 'comma' | 'colon'
  readonly text: string
  /** The number of objects and arrays around it. Brackets are outside their own. */
  readonly depth: number
}

const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*"?)(?=(\s*:)?)|[[\]{},:]|[^ \t\r\n[\]{},:"]+/gs
const MARKS: Readonly<Record<string, Token['kind']>> = {
  '{': 'open',
  '[': 'open',
  '}': 'close',
  ']': 'close',
  ',': 'comma',
  ':': 'colon',
}
/** With deeper indentation, the size of the output would be the square of the depth. */
const INDENT_MAX = 24

export function* tokensOf(json: string): Generator<Token> {
  let depth = 0
  for (const [text, quoted, colon] of json.matchAll(TOKEN)) {
    const plain = MARKS[text[0]!] ?? (/^-?\d/.test(text) ? 'number' : 'word')
    const kind = quoted === undefined ? plain : colon === undefined ? 'string' : 'key'
    if (kind === 'close' && depth > 0) depth--
    yield { kind, text, depth }
    if (kind === 'open') depth++
  }
}

/** Returns the white space between two tokens of an indented text. */
export function spaceBetween(last: Token | undefined, next: Token): string {
  if (last?.kind === 'colon') return ' '
  const isBreak = last?.kind === 'comma' || (last?.kind === 'open') !== (next.kind === 'close')
  return isBreak ? `\n${'  '.repeat(Math.min(next.depth, INDENT_MAX))}` : ''
}

/** Returns a text with one member on each line. */
export function indentJson(json: string): string {
  return [...tokensOf(json)].map((token, at, all) => spaceBetween(all[at - 1], token) + token.text).join('')
}

/**
 * Returns the fields of an object by their paths, such as `customer.name`, each as JSON. An array is one
 * field, and so is an object at the third level.
 */
export function fieldsOf(json: string): Map<string, string> {
  const fields = new Map<string, string>()
  const path: string[] = []
  let whole: { depth: number; text: string } | undefined
  for (const { kind, text, depth } of tokensOf(json)) {
    if (whole) {
      whole.text += text
      if (depth > whole.depth) continue
      fields.set(path.join('.'), whole.text)
      whole = undefined
    } else if (depth === 0) {
      if (text !== '{') break
    } else if (kind === 'key') path.splice(depth - 1, Infinity, text.slice(1, -1))
    else if (kind === 'open' && (text === '[' || depth === 3)) whole = { depth, text }
    else if (kind === 'string' || kind === 'number' || kind === 'word') fields.set(path.join('.'), text)
  }
  return fields
}
