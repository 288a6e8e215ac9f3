/**
 * Parses `server.properties`, a file in the format of java.util.Properties:
 *
 * - A line that begins with `#` or `!` is a comment.
 * - If a line ends with a backslash, it continues on the next line.
 * - A name ends at `=`, `:` or white space.
 * - Names and values can contain escapes (`\n`, `\u00e9`, `\=`).
 */

/** A setting in a properties file. */
export interface Property {
  name: string
  text: string
  /** The number of the setting's first line. The first line of the file is 1. */
  line: number
}

export class PropertiesError extends Error {
  override name = 'PropertiesError'
}

export function parseProperties(source: string): Property[] {
  return logicalLines(source).map(({ text, line }) => {
    const end = keyEnd(text)
    const value = text.slice(end).replace(/^[ \t\f]*[=:]?[ \t\f]*/, '')
    return { name: plainText(text.slice(0, end), line), text: plainText(value, line), line }
  })
}

/** Returns the line from which `parseProperties` reads this name and this text. */
export function formatProperty(name: string, text: string): string {
  const escaped = (part: string) => part.replace(/[\\\t\n\r\f]/g, char => JSON.stringify(char).slice(1, -1))
  return `${escaped(name).replace(/[=: #!]/g, '\\$&')}=${escaped(text).replace(/^ /, '\\ ')}`
}

/**
 * Returns the lines that are neither blank nor comments. Each line is joined with the lines that continue it.
 */
function logicalLines(source: string): { text: string; line: number }[] {
  const lines: { text: string; line: number }[] = []
  let continues = false
  for (const [index, raw] of source
    .replace(/^\uFEFF/, '')
    .split(/\r\n|\n|\r/)
    .entries()) {
    const text = raw.replace(/^[ \t\f]+/, '')
    if (!continues && (text === '' || text.startsWith('#') || text.startsWith('!'))) continue
    const isContinued = /(?:^|[^\\])(?:\\\\)*\\$/.test(text)
    const part = isContinued ? text.slice(0, -1) : text
    const last = lines.at(-1)
    if (continues && last) last.text += part
    else lines.push({ text: part, line: index + 1 })
    continues = isContinued
  }
  return lines
}

function keyEnd(text: string): number {
  for (let i = 0; i < text.length; i++) {
    if (text[i] === '\\') i++
    else if (/[=: \t\f]/.test(text[i]!)) return i
  }
  return text.length
}

const escapes: Record<string, string> = { t: '\t', n: '\n', r: '\r', f: '\f' }

function plainText(text: string, line: number): string {
  return text.replace(/\\(u[0-9a-fA-F]{4}|[\s\S])/g, (_, code: string) => {
    if (code.length > 1) return String.fromCharCode(parseInt(code.slice(1), 16))
    if (code === 'u') throw new PropertiesError(`line ${line}: \\u needs four hexadecimal digits`)
    return escapes[code] ?? code
  })
}
