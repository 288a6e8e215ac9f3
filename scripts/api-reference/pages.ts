/**
 * Writes the API reference as Markdown: one page for each entry point in package.json.
 *
 * A page has what its entry point exports. If these exports mention a type with a docstring, the package must
 * export it too. A type without one, such as a step of a computed type, is no concern of the reader.
 */
import { posix } from 'node:path'
import { entryPoints as listed } from '../entry-points.ts'
import { type Declaration, type Documented, type Export, Module } from './declarations.ts'

export interface EntryPoint {
  /** The name in an import, such as `loggerhead/store`. */
  readonly specifier: string
  /** The name of its page in `docs/reference/api`. */
  readonly page: string
  readonly exports: readonly Export[]
}

/** Returns the entry points of the package. Their exports are sorted by name, values before types. */
export function entryPoints(): EntryPoint[] {
  const order = (a: Export, b: Export) =>
    Number(a.isTypeOnly) - Number(b.isTypeOnly) || a.declaration.name.localeCompare(b.declaration.name, 'en')
  return listed.map(({ name, specifier }) => ({
    specifier,
    page: `${posix.basename(specifier)}.md`,
    exports: Module.at(`src/${name}.ts`).exports().sort(order),
  }))
}

/** Returns the text of each page, by its path in the repository. Throws if users cannot name a type. */
export function apiPages(): [path: string, text: string][] {
  const all = entryPoints()
  return all.map(entry => [`docs/reference/api/${entry.page}`, new Page(entry, all).text()])
}

/** Returns the members of a type, with those of the bases that the package does not export. */
export function membersOf(declaration: Declaration, all: readonly EntryPoint[]): Documented[] {
  const inherited = declaration.bases.flatMap(base => hiddenBase(declaration, base, all) ?? [])
  return [...inherited.flatMap(base => membersOf(base, all)), ...declaration.members]
}

function hiddenBase({ module }: Declaration, base: string, all: readonly EntryPoint[]) {
  const declaration = module.find(base.split('<')[0]!)
  return declaration && !exporterOf(declaration, all) ? declaration : undefined
}

function exporterOf(wanted: Declaration, all: readonly EntryPoint[]): EntryPoint | undefined {
  return all.find(({ exports }) => exports.some(({ declaration }) => declaration === wanted))
}

class Page {
  readonly #entry: EntryPoint
  readonly #all: readonly EntryPoint[]

  constructor(entry: EntryPoint, all: readonly EntryPoint[]) {
    this.#entry = entry
    this.#all = all
  }

  text(): string {
    const { specifier, exports } = this.#entry
    const others = this.#all.filter(entry => entry !== this.#entry)
    const [values, types] = [false, true].map(wanted => exports.filter(one => one.isTypeOnly === wanted))
    const links = (some: readonly Export[]) => some.map(one => this.#link(one.declaration)).join(', ')
    const blocks = [
      `# API of \`${specifier}\``,
      `Other entry points: ${others.map(one => `[\`${one.specifier}\`](${one.page})`).join(', ')}. ` +
        'See the [examples](../../../examples/README.md) for complete programs.',
      `- Values: ${links(values!)}\n- Types: ${links(types!)}`,
      ...exports.flatMap(one => this.#section(one)),
    ]
    return `${blocks.filter(block => block !== '').join('\n\n')}\n`
  }

  #section({ declaration, isTypeOnly }: Export): string[] {
    const { name, kind, signatures, description, examples } = declaration
    const members = membersOf(declaration, this.#all).filter(
      member => !(isTypeOnly && member.name === 'constructor'),
    )
    const bases = declaration.bases.filter(base => !hiddenBase(declaration, base, this.#all))
    const head = signatures.join('\n') + (bases.length > 0 ? ` extends ${bases.join(', ')}` : '')
    const mentioned = this.#mentions(declaration, [head, ...members.flatMap(member => member.signatures)])
    return [
      `## ${name}`,
      description,
      head === `${kind} ${name}` ? '' : codeBlock(head),
      members.map(listItem).join('\n'),
      ...examples.map(example => `Example:\n\n${codeBlock(example)}`),
      mentioned.length > 0 ? `See ${mentioned.map(type => this.#link(type)).join(', ')}.` : '',
    ]
  }

  /** Returns the types with a section that occur in the signatures of a declaration. */
  #mentions(declaration: Declaration, signatures: readonly string[]): Declaration[] {
    const names = new Set(signatures.join(' ').match(/(?<!typeof )\b[A-Z]\w+/g))
    const types = [...names]
      .flatMap(name => declaration.module.find(name) ?? [])
      .filter(type => type !== declaration && type.description !== '')
    const hidden = types.find(type => !exporterOf(type, this.#all))
    if (hidden) throw new Error(`${declaration.name} mentions ${hidden.name}: export it from an entry point`)
    return types
  }

  #link(declaration: Declaration): string {
    const { page } = exporterOf(declaration, this.#all)!
    return `[${declaration.name}](${page === this.#entry.page ? '' : page}#${declaration.name.toLowerCase()})`
  }
}

function listItem({ signatures, description, examples }: Documented): string {
  const head = signatures.map(signature => `\`${oneLine(signature)}\``)
  const text = [...head, description].filter(line => line !== '').join('<br>\n')
  return `- ${[text, ...examples.map(codeBlock)].join('\n').replace(/\n(?=.)/g, '\n  ')}`
}

/** Joins a signature that the formatter has wrapped. */
function oneLine(signature: string): string {
  return signature
    .replace(/(?<=[(<])\n */g, '')
    .replace(/,\n *(?=[)>])/g, '')
    .replace(/\n */g, ' ')
}

function codeBlock(code: string): string {
  return `\`\`\`ts\n${code}\n\`\`\``
}
