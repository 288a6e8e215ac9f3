/**
 * Reads a half-typed line of a shell, and writes suggestions as the shell needs them. Nothing is executed:
 * only quotes, escapes, `~` and exported variables are understood.
 */
import type { Terminal } from '../terminal.ts'
import type { Shell } from './scripts.ts'
import type { Suggestion } from './suggestions.ts'

export interface TypedLine {
  /** The complete words after the program's name. */
  readonly words: readonly string[]
  /** The word at the cursor, which may be empty. */
  readonly current: string
  /** The word at the cursor, with its quotes and escapes. */
  readonly currentAsTyped: string
  /** The variables of the command, with those that the line sets before the program's name. */
  readonly env: Terminal['env']
}

const VARIABLE = String.raw`\$(?:env:)?\{?(?<variable>\w+)\}?`

export function readLine(line: string, shell: Shell, env: Terminal['env']): TypedLine {
  const mark = shell === 'powershell' ? '`' : '\\\\'
  const quoted = `'(?<single>[^']*)'?|"(?<double>(?:${mark}.|[^"])*)"?`
  const expansions = `${mark}(?<escaped>.?)|${VARIABLE}`
  const plain = (text: string, pattern: string): string =>
    text.replace(new RegExp(pattern, 'gs'), (...match) => {
      const { single, double, escaped, variable } = match.at(-1) as Record<string, string | undefined>
      return single ?? escaped ?? (double === undefined ? (env[variable!] ?? '') : plain(double, expansions))
    })
  const typed: string[] = line.match(new RegExp(`(?:${mark}.?|${quoted}|\\S)+`, 'gs')) ?? []
  if (!line.endsWith(typed.at(-1) ?? '\0')) typed.push('')
  const words = typed.map(word => plain(word.replace(/^~(?=\/)/, '$HOME'), `${quoted}|${expansions}`))
  const programAt = words.findIndex(word => !/^\w+=/.test(word))
  const assigned = words.slice(0, programAt).map(word => word.split(/=(.*)/s, 2))
  return {
    words: words.slice(programAt + 1, -1),
    current: words.at(-1)!,
    currentAsTyped: typed.at(-1)!,
    env: { ...env, ...Object.fromEntries(assigned) },
  }
}

/** Returns the lines for the script of a shell. */
export function suggestionLines(suggestions: readonly Suggestion[], shell: Shell, line: TypedLine): string[] {
  return suggestions.flatMap(({ text, description }) => {
    if (/\p{Cc}/u.test(text)) return []
    const word = shell === 'bash' ? bashWord(text, line) : text
    return word === undefined ? [] : [description ? `${word}\t${description}` : word]
  })
}

/** Returns what bash inserts. Unlike the other shells, it quotes nothing, and `:` and `=` end its words. */
function bashWord(text: string, { currentAsTyped }: TypedLine): string | undefined {
  const [, beforeQuote] = /^([^'"\\]*)['"]/.exec(currentAsTyped) ?? []
  if (beforeQuote !== undefined) return /['"`$\\!]/.test(text) ? undefined : text.slice(beforeQuote.length)
  const kept = /^.*(?<!\\)[:=]/.exec(currentAsTyped)?.[0] ?? ''
  return text.slice(kept.replace(/\\(.)/g, '$1').length).replace(/[^\p{L}\p{N}_.,:=/@+-]/gu, '\\$&')
}
