/**
 * Finds the messages, enums and extensions that names refer to.
 *
 * The rules are those of Confluent's registry, and laxer than those of `protoc`: a name is tried as a whole
 * in each scope from the innermost one outwards, and all known files count, also those that are not imported.
 */
import type { SchemaBudget } from '../format.ts'
import {
  optionText,
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  qualify,
} from './syntax-tree.ts'

export interface ProtoDeclaration<Node = ProtoMessage | ProtoEnum> {
  /** The name with its package, and without a leading dot. */
  readonly fullName: string
  readonly file: ProtoFile
  readonly node: Node
}

export interface TypeDeclaration extends ProtoDeclaration {
  /** The types of `key` and `value`, if this is a message with the option `map_entry`. */
  readonly entry: { readonly keyType: string; readonly type: string } | undefined
}

export function isMapEntry(message: ProtoMessage): boolean {
  return optionText(message.options, 'map_entry')?.toLowerCase() === 'true'
}

export class SymbolTable {
  readonly #types = new Map<string, TypeDeclaration>()
  readonly #extensions = new Map<string, ProtoDeclaration<ProtoField>>()
  readonly #fallback: (fullName: string) => SymbolTable | undefined

  /**
   * If two files declare a name, the later one wins. `fallback` returns the table to ask for a name that none
   * of them declares.
   */
  constructor(
    files: ProtoFile[],
    budget: SchemaBudget,
    fallback: (fullName: string) => SymbolTable | undefined,
  ) {
    this.#fallback = fallback
    for (const file of files) {
      budget.requireDepth(file.package.split('.').length)
      this.#declare(file, file, file.package, budget)
    }
  }

  type(name: string, scope: string, budget: SchemaBudget): TypeDeclaration | undefined {
    return this.#resolve(name, scope, budget, (table, fullName) => table.#types.get(fullName))
  }

  extension(name: string, scope: string, budget: SchemaBudget): ProtoDeclaration<ProtoField> | undefined {
    return this.#resolve(name, scope, budget, (table, fullName) => table.#extensions.get(fullName))
  }

  #resolve<T>(
    name: string,
    scope: string,
    budget: SchemaBudget,
    find: (table: SymbolTable, fullName: string) => T | undefined,
  ): T | undefined {
    const isAbsolute = name.startsWith('.')
    for (let outer = isAbsolute ? '' : scope; ; outer = outer.slice(0, Math.max(outer.lastIndexOf('.'), 0))) {
      const fullName = isAbsolute ? name.slice(1) : qualify(outer, name)
      spendOn(fullName, budget)
      let found = find(this, fullName)
      const fallback = found ? undefined : this.#fallback(fullName)
      if (fallback) found = find(fallback, fullName)
      if (found || outer === '') return found
    }
  }

  #declare(parent: ProtoFile | ProtoMessage, file: ProtoFile, scope: string, budget: SchemaBudget): void {
    const nameOf = (node: { name: string }) => spendOn(qualify(scope, node.name), budget)
    for (const node of parent.extends.flatMap(({ fields }) => fields)) {
      const fullName = nameOf(node)
      this.#extensions.set(fullName, { fullName, file, node })
    }
    for (const node of [...parent.messages, ...parent.enums]) {
      const fullName = nameOf(node)
      const isMessage = node.kind === 'message'
      this.#types.set(fullName, { fullName, file, node, entry: isMessage ? entryOf(node) : undefined })
      if (isMessage) this.#declare(node, file, fullName, budget)
    }
  }
}

function entryOf(message: ProtoMessage): TypeDeclaration['entry'] {
  if (!isMapEntry(message)) return undefined
  const typeOf = (name: string) => message.fields.find(field => field.name === name)?.type ?? ''
  return { keyType: typeOf('key'), type: typeOf('value') }
}

/**
 * Takes steps by the length of a name. A short name in the text can mean a long one, which is hashed and
 * printed. V8 hashes no string of more than 16,383 characters, so each one is compared with all the others.
 */
function spendOn(fullName: string, budget: SchemaBudget): string {
  budget.spend(fullName.length > 16_000 ? fullName.length : 1 + (fullName.length >> 5))
  return fullName
}
