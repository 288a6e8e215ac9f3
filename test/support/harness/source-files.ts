/**
 * Reads the repository's files, for tests that check the source.
 *
 * A `SourceFile` has the text of a file, its imports, and its code without comments and without the contents
 * of strings. Spaces replace the removed characters, so that a finding can still name the right line.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'

/** The root folder of the repository. */
export const root = join(import.meta.dirname, '..', '..', '..')

/** The names of files and folders that Git ignores, and Git's own folder. */
const NOT_OURS = new Set([
  '.git',
  ...readFileSync(join(root, '.gitignore'), 'utf8')
    .split('\n')
    .filter(line => /^[\w.-]+\/?$/.test(line))
    .map(line => line.replace('/', '')),
])

/**
 * Returns the paths of all files in a folder and its subfolders. The paths are relative to the root of the
 * repository, and always contain `/` as the separator.
 */
export function listFiles(folder = '.'): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap(entry => {
    if (NOT_OURS.has(entry.name)) return []
    const path = folder === '.' ? entry.name : `${folder}/${entry.name}`
    return entry.isDirectory() ? listFiles(path) : [path]
  })
}

export interface Import {
  /** The name of the package or the path, as the import statement contains it. */
  specifier: string
  /**
   * The path of the imported file, relative to the root of the repository. Undefined for packages and modules
   * of Node.
   */
  path: string | undefined
  isTypeOnly: boolean
  line: number
}

export class SourceFile {
  readonly path: string
  readonly text: string
  /** The text without comments. */
  readonly code: string
  /** The text without comments, and without the contents of strings and regular expressions. */
  readonly bare: string
  readonly imports: readonly Import[]

  constructor(path: string) {
    this.path = path
    this.text = readFileSync(join(root, path), 'utf8')
    const { code, bare } = strip(this.text)
    this.code = code
    this.bare = bare
    this.imports = this.#readImports()
  }

  get isTest(): boolean {
    return /\.(test|contract)\.ts$/.test(this.path)
  }

  lineAt(position: number): number {
    return this.text.slice(0, position).split('\n').length
  }

  /** The first documentation comment, which describes the file. */
  get topComment(): string {
    return /\/\*\*[\s\S]*?\*\//.exec(this.text)?.[0] ?? ''
  }

  #readImports(): Import[] {
    const found: Import[] = []
    const add = (specifier: string, isTypeOnly: boolean, position: number) => {
      const isOurs = specifier.startsWith('.')
      const path = isOurs ? posix.join(this.path, '..', specifier) : undefined
      found.push({ specifier, path, isTypeOnly, line: this.lineAt(position) })
    }
    for (const match of this.code.matchAll(/^(?:import|export)\s(?:[^'";]*?\sfrom\s+)?'([^']+)'/gm)) {
      add(match[1]!, /^(?:import|export) type\b/.test(match[0]), match.index)
    }
    for (const match of this.code.matchAll(/\b(typeof )?import\('([^']+)'\)/g)) {
      add(match[2]!, match[1] !== undefined, match.index)
    }
    for (const match of this.code.matchAll(/\bgetBuiltinModule\('([^']+)'\)/g))
      add(match[1]!, false, match.index)
    return found
  }
}

/**
 * Matches code that ends in such a way that a following `/` begins a regular expression, and is not a
 * division.
 */
const BEFORE_REGEX = /(?:^|[(,=:[!&|?{};+]|=>|\breturn|\bcase)\s*$/
const TOKEN = /\/\*[\s\S]*?\*\/|\/\/[^\n]*|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"|`|\/|\{|\}/g

/**
 * Replaces comments with spaces. In `bare`, also replaces the contents of strings and regular expressions.
 * Keeps the code inside `${}`.
 */
function strip(text: string): { code: string; bare: string } {
  let code = ''
  let bare = ''
  let at = 0
  /**
   * The template strings that have begun but not ended, from the outermost to the innermost. Each number
   * counts the open braces in the current `${}` of a template string.
   */
  const templates: number[] = []
  const keep = (to: number) => {
    code += text.slice(at, to)
    bare += text.slice(at, to)
    at = to
  }
  const drop = (to: number, alsoFromCode: boolean) => {
    const blank = text.slice(at, to).replace(/[^\n]/g, ' ')
    code += alsoFromCode ? blank : text.slice(at, to)
    bare += blank
    at = to
  }
  const endOfTemplateText = (from: number) => {
    for (let i = from; i < text.length; i++) {
      if (text[i] === '\\') i++
      else if (text[i] === '`') return i
      else if (text[i] === '$' && text[i + 1] === '{') return i
    }
    return text.length
  }
  const readTemplateText = () => {
    drop(endOfTemplateText(at), false)
    if (text[at] === '`') templates.pop()
    keep(at + (text[at] === '`' ? 1 : 2))
  }
  const token = new RegExp(TOKEN)
  while (true) {
    token.lastIndex = at
    const match = token.exec(text)
    if (!match) break
    const [found] = match
    keep(match.index)
    if (found.startsWith('/*') || found.startsWith('//')) drop(at + found.length, true)
    else if (found.length > 1) drop(at + found.length, false)
    else if (found === '/') {
      const regex = /\/(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\[\n])+\/[a-z]*/y
      regex.lastIndex = at
      const end = BEFORE_REGEX.test(bare.slice(-40)) && regex.test(text) ? regex.lastIndex : at + 1
      if (end > at + 1) drop(end, false)
      else keep(end)
    } else if (found === '`') {
      templates.push(0)
      keep(at + 1)
      readTemplateText()
    } else {
      const depth = templates.at(-1)
      keep(at + 1)
      if (depth === undefined) continue
      if (found === '{') templates[templates.length - 1] = depth + 1
      else if (depth > 0) templates[templates.length - 1] = depth - 1
      else readTemplateText()
    }
  }
  keep(text.length)
  return { code, bare }
}

/** Returns a finding `path:line: match what` for each match in a file. */
export function linesMatching(path: string, pattern: RegExp, what: string): string[] {
  const text = readFileSync(join(root, path), 'utf8')
  return [...text.matchAll(pattern)].map(
    match => `${path}:${text.slice(0, match.index).split('\n').length}: ${match[0]} ${what}`,
  )
}
