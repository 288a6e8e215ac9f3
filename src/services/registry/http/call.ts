/** A request of the API as its route sees it: who asks, the parameters, and the body. */

import { isUtf8 } from 'node:buffer'
import { assert } from '../../../base/assert.ts'
import type { HttpRequest } from '../../../base/http/http.ts'
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import type { SchemaFailure } from '../../../schemas/tasks.ts'
import type { SchemaStore } from '../log/store.ts'
import type { RegistryCommand } from '../state/decisions.ts'
import { limitError, RegistryError } from '../state/errors.ts'
import { type JsonFields, object } from '../state/fields.ts'
import type { ProposedSchema } from '../state/matching.ts'
import { type RegistryView, type ResolvedSchema, resolveAlias, resolveReferences } from '../state/queries.ts'
import { LATEST_VERSION, readDefinition } from '../state/schema-definition.ts'
import type { RegistryState } from '../state/state.ts'
import { contextOf, qualifySubject } from '../state/subjects.ts'
import { type BodyLimiter, SMALL_BYTES } from './body-limiter.ts'
import { requireBodyType } from './media.ts'
import type { RegistryRights } from './rights.ts'

/** The parts of the registry that all requests share. */
export interface RegistryContext {
  readonly store: Pick<SchemaStore, 'peek' | 'read' | 'sync' | 'view' | 'write'>
  readonly texts: {
    format(schema: ResolvedSchema, format: string, signal: AbortSignal): Promise<string>
    parseBody(body: Buffer, signal: AbortSignal): Promise<{ value: unknown } | SchemaFailure>
  }
  readonly turns: SchedulingGroup
  readonly bodies: BodyLimiter
  readonly clusterId: () => string
}

export interface RegistryRoute {
  /**
   * The permission that an authenticated caller needs:
   *
   * - an operation on the subject in the path. That may be an alias, so `RegistryCall.subject` checks it,
   *   against the same state that the route uses.
   * - `filtered`: the route shows only the subjects for which `RegistryRights.maySee` is true.
   * - a function, which throws before the route runs.
   */
  readonly right: 'DESCRIBE' | 'WRITE' | 'DELETE' | 'filtered' | ((call: RegistryCall) => void)
  /** Returns the value for the body of the response: a `RawText`, any JSON, or null for none. */
  readonly serve: (call: RegistryCall, parts: RegistryContext) => unknown
}

export function route(right: RegistryRoute['right'], serve: RegistryRoute['serve']): RegistryRoute {
  return { right, serve }
}

/** A body that is sent as it is. */
export class RawText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** JSON writes a quote or a line break with two characters, and some clients a letter with six. */
const ESCAPE_FACTOR = 4
/** Metadata and rules are sorted, merged and compared on the event loop. */
const VALUES_MAX = 1_000
/** The byte order mark, with which Windows' tools begin a file. */
const BOM = Buffer.from('\ufeff')

export class RegistryCall {
  readonly rights: RegistryRights
  readonly parameters: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  /** The context in a path that begins with `/contexts/NAME`. */
  readonly context: string | undefined
  readonly #request: Omit<HttpRequest, 'clientHost'>
  readonly #parts: RegistryContext
  readonly #right: RegistryRoute['right']
  readonly #flags: Record<string, boolean> = {}
  #leave: (() => void) | undefined

  constructor(
    request: Omit<HttpRequest, 'clientHost'>,
    parts: RegistryContext,
    match: Pick<RegistryRoute, 'right'> & Pick<RegistryCall, 'rights' | 'parameters' | 'query' | 'context'>,
  ) {
    this.#request = request
    this.#parts = parts
    this.#right = match.right
    this.rights = match.rights
    this.parameters = match.parameters
    this.query = match.query
    this.context = match.context
  }

  /** Aborted when the client has gone. */
  get signal(): AbortSignal {
    return this.#request.signal
  }

  /** The scope in the path. Without one, it is the context. */
  get scope(): string {
    return qualifySubject(this.parameters.subject ?? '', this.context)
  }

  /** Returns the subject that the path means, if the user has the route's right to it. */
  subject(state: RegistryState): string {
    const right = this.#right
    assert(typeof right === 'string' && right !== 'filtered', 'the route declares no right to a subject')
    const subject = resolveAlias(state, this.scope)
    this.rights.require(right, subject)
    return subject
  }

  /** The version in the path. */
  get version(): number {
    const text = this.parameters.version!.trim()
    const number =
      text.toLowerCase() === 'latest' ? LATEST_VERSION : /^[+-]?\d+$/.test(text) ? Number(text) : 0
    if (number === LATEST_VERSION || (number > 0 && number < 2 ** 31)) return number
    throw new RegistryError(
      'INVALID_VERSION',
      `the version is ${text}, but must be latest or a number from 1 to 2147483647`,
    )
  }

  flag(name: string): boolean {
    // Routes ask for each entry of a list, and `get` searches a query that may have thousands of names.
    this.#flags[name] ??= this.query.get(name)?.toLowerCase() === 'true'
    return this.#flags[name]
  }

  /**
   * Returns the part of a list that `offset` and `limit` ask for. `select` returns the entries for each item,
   * and none for one that is hidden. A long list takes several turns of the event loop.
   */
  async page<Item, Entry>(
    items: Iterable<Item>,
    select: (item: Item) => readonly Entry[],
    limitMax = Infinity,
  ): Promise<Entry[]> {
    const [offset, wanted] = [this.#number('offset'), this.#number('limit')]
    const end = Math.max(0, offset) + (wanted > 0 ? Math.min(wanted, limitMax) : limitMax)
    const entries: Entry[] = []
    let count = 0
    for (const item of items) {
      for (const entry of select(item)) if (count++ >= offset && count <= end) entries.push(entry)
      if (count >= end) break
      const pause = this.#parts.turns.pause()
      if (pause) await pause
    }
    return entries
  }

  /** Returns the first of many items that passes a test. */
  async find<Item>(items: Iterable<Item>, passes: (item: Item) => boolean): Promise<Item | undefined> {
    for (const item of items) {
      if (passes(item)) return item
      const pause = this.#parts.turns.pause()
      if (pause) await pause
    }
    return undefined
  }

  /** Returns the fields of the body, without `references`, whose values have no limit. */
  async fields(): Promise<JsonFields> {
    return { ...(await this.#readBody(SMALL_BYTES)), references: null }
  }

  async #readBody(bytesMax: number): Promise<JsonFields> {
    requireBodyType(this.#request.header('content-type'))
    const body = await this.#request.body.read(bytesMax)
    if (!isUtf8(body)) throw new RegistryError('BAD_REQUEST', 'the body must be UTF-8')
    const json = body.subarray(0, BOM.length).equals(BOM) ? body.subarray(BOM.length) : body
    this.#leave = await this.#parts.bodies.enter(body.length)
    const isLarge = body.length > SMALL_BYTES
    const parsed = isLarge
      ? await this.#parts.texts.parseBody(json, this.signal)
      : parseSmall(json.toString())
    if ('fault' in parsed)
      throw new RegistryError(
        'BAD_REQUEST',
        `the body is not JSON that the registry accepts: ${parsed.fault}`,
      )
    if (parsed.value === null) throw new RegistryError('NO_BODY', 'the request requires a body')
    const fields = object(parsed.value, 'the body')
    if (hasTooManyValues({ ...fields, references: null }))
      throw new RegistryError(
        'BAD_REQUEST',
        `apart from its references, a body is limited to ${VALUES_MAX} values: send less metadata`,
      )
    return fields
  }

  /** Returns the schema in the body, and its `fields`. */
  async proposal(): Promise<Omit<ProposedSchema, 'subject'> & { fields: JsonFields }> {
    const { limits } = this.#parts.store.view
    const fields = await this.#readBody(SMALL_BYTES + ESCAPE_FACTOR * limits.schemaBytesMax)
    const { schema, ...beside } = readDefinition(fields)
    const bytes = Buffer.byteLength(schema)
    if (bytes > limits.schemaBytesMax)
      throw limitError(
        'SCHEMA_TOO_LARGE',
        limits,
        'schemaBytesMax',
        `the schema has ${bytes} bytes`,
        'split it with references',
      )
    if (JSON.stringify(beside).length > SMALL_BYTES)
      throw new RegistryError(
        'SCHEMA_TOO_LARGE',
        `references, metadata and rules are limited to ${SMALL_BYTES} bytes in total`,
      )
    return {
      definition: { ...beside, schema },
      normalizes: this.flag('normalize'),
      fields: { ...fields, references: null },
    }
  }

  /**
   * Returns the subject in the path, if the user may use it, and may see all that a schema for it refers to.
   */
  subjectFor({ definition }: Pick<ProposedSchema, 'definition'>, state: RegistryState): string {
    const subject = this.subject(state)
    for (const reference of definition.references ?? []) this.rights.require('DESCRIBE', reference.subject)
    // A refusal may quote any of the schemas to which these refer in turn.
    for (const { version } of dependenciesOf({ ...this.#parts.store.view, state }, subject, definition))
      this.rights.require('DESCRIBE', version.subject)
    return subject
  }

  /** Carries out a command, which counts towards the user's share of the registry. */
  write(command: RegistryCommand): Promise<unknown> {
    return this.#parts.store.write(command, this.rights.owner)
  }

  /** Frees what the request has held. */
  end(): void {
    this.#leave?.()
  }

  #number(name: string): number {
    const text = this.query.get(name) || '0'
    if (/^[+-]?\d+$/.test(text)) return Number(text)
    throw new RegistryError('NOT_FOUND', `${name} is ${text}, but must be a number`)
  }
}

/** Returns nothing if the references are invalid. Each route has its own answer to that. */
function dependenciesOf(
  view: RegistryView,
  subject: string,
  definition: ProposedSchema['definition'],
): ResolvedSchema['dependencies'] {
  try {
    return resolveReferences(view, contextOf(subject), definition, true).dependencies
  } catch (error) {
    if (error instanceof RegistryError) return []
    throw error
  }
}

function hasTooManyValues(fields: JsonFields): boolean {
  const values: unknown[] = [fields]
  for (const value of values) {
    if (typeof value === 'object' && value !== null) values.push(...Object.values(value).slice(0, VALUES_MAX))
    if (values.length > VALUES_MAX) return true
  }
  return false
}

function parseSmall(text: string): { value: unknown } | { fault: string } {
  try {
    return { value: text.trim() === '' ? null : JSON.parse(text) }
  } catch (error) {
    return { fault: (error as Error).message }
  }
}
