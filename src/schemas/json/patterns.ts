/**
 * Checks and runs the regular expressions of JSON Schemas.
 *
 * Confluent accepts a pattern if Java does. We run patterns only with RE2, whose time is linear. So a schema
 * may have a pattern that we cannot run, such as one with a look-ahead.
 */
import { LinearPattern, PatternError } from '../../base/linear-pattern.ts'
import { CompiledCache } from '../compiled-cache.ts'
import { cite, type SchemaBudget } from '../format.ts'

/** A quoted text, an escape, or any other character. */
const ATOM = String.raw`\\Q.*?(?:\\E|$)|\\(?:[pPxN]\{[^{}]*\}|x[\da-fA-F]{2}|u[\da-fA-F]{4}|k<\w+>|0[0-7]{1,3}|[cpP].|.)|.`
const TOKEN = new RegExp(
  String.raw`\(\?(?:[=!>]|<[=!]|<[a-zA-Z][a-zA-Z\d]*>|[idmsuxUc]*(?:-[idmsuxUc]*)?[:)])|(?:[*+?]|\{\d+(?:,\d*)?\})[?+]?|${ATOM}`,
  'suy',
)
const TOKEN_IN_CLASS = new RegExp(ATOM, 'suy')
const PROPERTY =
  /^\\[pP](?:[CLMNPSZ]|\{(?:[CLMNPSZ][a-zC]?|(?:Is|In|java|\w+=).+|Lower|Upper|ASCII|Alpha|Digit|Alnum|Punct|Graph|Print|Blank|Cntrl|X?Digit|Space|L1|LD|all)\})$/

/** Returns why Java refuses a pattern, if it does. */
export function validatePattern(pattern: string, budget: SchemaBudget): string | undefined {
  budget.spend(Math.ceil(pattern.length / 4))
  let position = 0
  let [groups, classes] = [0, 0]
  let canRepeat = false
  const names = new Set<string>()
  /** The last tokens of the current class of characters. */
  let [first, second]: (string | undefined)[] = []
  while (position < pattern.length) {
    const expression = classes > 0 ? TOKEN_IN_CLASS : TOKEN
    expression.lastIndex = position
    const token = expression.exec(pattern)![0]
    position += token.length
    const unknown =
      classes > 0 ? /^\\[^\W\d_adefhnrstvwDHQSVW]?$|^\\\d$/ : /^\\[^\W\d_abdefhnrstvwzABDGHQRSVWXZ]?$|^\\0$/
    if (unknown.test(token) || (/^\\p/i.test(token) && !PROPERTY.test(token)))
      return `${cite(token)} is not recognized`
    if (token.startsWith('\\k') && (classes > 0 || !names.has(token.slice(2))))
      return `no group has the name in ${cite(token)}`
    if (classes === 0 && token.startsWith('(?<')) names.add(token.slice(2))
    if (token === '[') {
      classes++
      // A bracket that comes first is a member of the class.
      position += /^\^?\]?/.exec(pattern.slice(position, position + 2))![0].length
      first = second = undefined
    } else if (classes > 0) {
      if (token === ']') classes--
      const isRange: boolean = second === '-' && first !== undefined && token !== ']'
      if (isRange && (/^\\[dswhvp]/i.test(token) || (codeOf(token) ?? Infinity) < (codeOf(first!) ?? 0)))
        return `${cite(`${first}-${token}`)} is not a valid range`
      first = isRange || /^\\[dswhvp]|^\]/i.test(second ?? '') ? undefined : second
      second = isRange ? undefined : token
    } else if (token === '{') return 'write `\\{` for a brace that does not start a quantifier'
    else if (token[0] === '{') {
      const [min, max] = token.match(/\d+/g)!.map(Number)
      if (min! > (max ?? min!) || (max ?? min!) >= 2 ** 31) return `${cite(token)} is not a valid range`
    } else if (/^[*+?]/.test(token) && !canRepeat) return `${cite(token)} has nothing to repeat`
    else if (token[0] === '(' && !token.endsWith(')')) groups++
    else if (token === ')' && --groups < 0) return 'a `)` has no matching `(`'
    canRepeat = classes > 0 || !/^[(|*+?{]/.test(token)
  }
  return classes > 0 ? 'a `[` has no matching `]`' : groups > 0 ? 'a `(` has no matching `)`' : undefined
}

/** Returns the code point of a token in a class, unless it is an escape with a letter such as `\n`. */
function codeOf(token: string): number | undefined {
  if (/^\\[xu]/.test(token)) return Number.parseInt(token.replace(/^..\{?/, ''), 16)
  return /^\\\w/.test(token) ? undefined : token.codePointAt(token[0] === '\\' ? 1 : 0)
}

/** The memory that a pattern keeps for each step of its compilation. */
const BYTES_PER_STEP = 64

/** The compiled patterns of a schema. */
export class CompiledPatterns {
  readonly #compiled = new CompiledCache<string, LinearPattern | undefined>(BYTES_PER_STEP)

  /** Returns whether a part of the text matches, or undefined if RE2 cannot run the pattern. */
  search(source: string, text: string, budget: SchemaBudget): boolean | undefined {
    const pattern = this.#compiled.get(source, budget, () => compile(source, budget))
    budget.spend(1 + (source.length >> 6) + Math.ceil(((pattern?.steps ?? 0) * text.length) / 16))
    return pattern?.occursIn(text)
  }
}

function compile(source: string, budget: SchemaBudget): LinearPattern | undefined {
  budget.spend(source.length >> 2)
  try {
    // RE2 spells a code point as `\x{20ac}`.
    const pattern = new LinearPattern(
      source.replaceAll(/\\(?:u(\w{4})|.)/g, (all, code) => (code ? `\\x{${code}}` : all)),
    )
    budget.spend(Math.ceil(pattern.bytes / BYTES_PER_STEP))
    return pattern
  } catch (error) {
    if (!(error instanceof PatternError)) throw error
    budget.spend(10_000)
    return undefined
  }
}
