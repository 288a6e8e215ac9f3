/**
 * Reads the declarations of the package from its source, with their docstrings.
 *
 * The parser is rolldown's, and knows nothing of types. So a signature is the text of the source, and a
 * name is found by following imports. docs/decisions/dependencies.md says why.
 */
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { type ESTree, type ParseResult, parseSync } from 'rolldown/utils'

const root = join(import.meta.dirname, '..', '..')

/** A declaration or one of its members. */
export interface Documented {
  readonly name: string
  /** One signature, or one for each overload. */
  readonly signatures: readonly string[]
  /** The docstring without its examples, as Markdown. Empty if there is none. */
  readonly description: string
  /** The code of each `@example`. */
  readonly examples: readonly string[]
}

export interface Declaration extends Documented {
  readonly kind: 'function' | 'constant' | 'class' | 'interface' | 'type'
  readonly module: Module
  /** The types after `extends`, as they are written. The signature does not contain them. */
  readonly bases: readonly string[]
  /** The public members of a class or an interface, without the inherited ones. */
  readonly members: readonly Documented[]
}

export interface Export {
  readonly declaration: Declaration
  /** Whether a program can use the name only as a type, so that it cannot call the constructor. */
  readonly isTypeOnly: boolean
}

type Member = ESTree.ClassElement | ESTree.TSSignature

/** A source file. */
export class Module {
  static readonly #loaded = new Map<string, Module>()
  readonly #path: string
  readonly #text: string
  readonly #parsed: ParseResult
  readonly #declarations = new Map<string, Declaration>()

  /** Returns the module at a path in the repository. Each is read once, so declarations can be compared. */
  static at(path: string): Module {
    if (!Module.#loaded.has(path)) Module.#loaded.set(path, new Module(path))
    return Module.#loaded.get(path)!
  }

  private constructor(path: string) {
    this.#path = path
    this.#text = readFileSync(join(root, path), 'utf8')
    this.#parsed = parseSync(path, this.#text)
    const all = this.#parsed.program.body.flatMap(statement => this.#declare(statement) ?? [])
    for (const declaration of joinOverloads(all, { lastImplements: true }))
      this.#declarations.set(declaration.name, declaration)
  }

  /** Returns what the module exports. Throws if an export has a form that this class cannot read. */
  exports(): Export[] {
    const entries = this.#parsed.module.staticExports.flatMap(({ entries }) => entries)
    // A default export is for tools that load the module. The page of a program would not name it.
    const named = entries.filter(({ exportName }) => exportName.kind !== 'Default')
    const byName = new Map(named.map(entry => [entry.exportName.name, entry]))
    return [...byName].map(([name, { moduleRequest, isType }]) => {
      const declaration = name && (moduleRequest ? this.#import(moduleRequest.value) : this)?.find(name)
      if (!declaration) throw new Error(`${this.#path}: the API reference cannot read the export ${name}`)
      return { declaration, isTypeOnly: isType }
    })
  }

  /** Returns what a name means in this module. Returns undefined for names of JavaScript and of packages. */
  find(name: string): Declaration | undefined {
    const from = this.#parsed.module.staticImports.find(({ entries }) =>
      entries.some(({ localName }) => localName.value === name),
    )
    return from ? this.#import(from.moduleRequest.value)?.find(name) : this.#declarations.get(name)
  }

  #import(specifier: string): Module | undefined {
    return specifier.startsWith('.') ? Module.at(posix.join(this.#path, '..', specifier)) : undefined
  }

  #declare(statement: ESTree.Statement | ESTree.Directive): Declaration | undefined {
    const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement
    const declare = (kind: Declaration['kind'], name: string, end: number): Declaration => ({
      ...this.#document(name, statement, this.#text.slice(node!.start, end)),
      kind,
      module: this,
      bases: [],
      members: [],
    })
    switch (node?.type) {
      case 'FunctionDeclaration':
      case 'TSDeclareFunction':
        return declare('function', node.id!.name, node.body?.start ?? node.end)
      case 'VariableDeclaration': {
        const { id } = node.declarations[0]!
        return id.type === 'Identifier' ? declare('constant', id.name, id.end) : undefined
      }
      case 'TSTypeAliasDeclaration':
        return declare('type', node.id.name, node.end)
      case 'TSInterfaceDeclaration':
        return {
          ...declare('interface', node.id.name, (node.typeParameters ?? node.id).end),
          bases: node.extends.map(({ start, end }) => this.#text.slice(start, end)),
          members: joinOverloads(this.#members(node.body.body), { lastImplements: false }),
        }
      case 'ClassDeclaration': {
        const { superClass: base, superTypeArguments } = node
        return {
          ...declare('class', node.id!.name, (node.typeParameters ?? node.id!).end),
          bases: base ? [this.#text.slice(base.start, (superTypeArguments ?? base).end)] : [],
          members: joinOverloads(this.#members(node.body.body), { lastImplements: true }),
        }
      }
      default:
        return undefined
    }
  }

  #members(nodes: readonly Member[]): Documented[] {
    return nodes.flatMap(node => {
      if (!('key' in node) || node.accessibility || ('override' in node && node.override)) return []
      const name = this.#text.slice(node.key.start, node.key.end)
      // Methods that begin with `_` are for the base class to call.
      if (/^[#_]/.test(name)) return []
      const end = node.type === 'MethodDefinition' ? node.value.body?.start : undefined
      return this.#document(name, node, this.#text.slice(node.start, end ?? node.end))
    })
  }

  #document(name: string, { start }: ESTree.Span, signature: string): Documented {
    const comment = this.#parsed.comments.findLast(({ end }) => end <= start)
    const isDocstring = comment?.value.startsWith('*') && /^\n? *$/.test(this.#text.slice(comment.end, start))
    const docstring = isDocstring ? comment!.value.replace(/^ *\* ?/gm, '').trim() : ''
    const [description, ...examples] = docstring.split(/^@example\n/m)
    return {
      name,
      signatures: [signature.trim().replace(/^async \*?/, '')],
      description: description!.trim().replace(/(?<!\n)\n(?!\n|- )/g, ' '),
      examples: examples.map(example => example.replace(/^```\w*\n?/gm, '').trim()),
    }
  }
}

/**
 * Makes one item of those with the same name. It has the docstring of the first. The signature of an
 * implementation is left out, because callers cannot use it.
 */
function joinOverloads<Item extends Documented>(items: Item[], options: { lastImplements: boolean }): Item[] {
  return [...Map.groupBy(items, ({ name }) => name).values()].map(all => {
    const overloads = options.lastImplements && all.length > 1 ? all.slice(0, -1) : all
    return { ...all[0]!, signatures: overloads.flatMap(({ signatures }) => signatures) }
  })
}
