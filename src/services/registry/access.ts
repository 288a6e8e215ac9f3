/** Implements `SchemaAccess`: the registry as another service of this broker uses it for one caller. */
import { type Clock, withTimeout } from '../../base/clock.ts'
import { HttpError } from '../../base/http/http.ts'
import { NO_BODY } from '../../base/http/http-exchange.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { encodePayload, type KeyedSource, type SchemaLookup } from '../../schemas/tasks.ts'
import { jsonResponse } from '../router.ts'
import type { ThreadedAnalyzer } from './analyzer.ts'
import type { SchemaAccess } from './contract.ts'
import { callRoute, registryErrorOf } from './http/api.ts'
import type { RegistryContext } from './http/call.ts'
import type { RegistryRights } from './http/rights.ts'
import { RegistryCode, RegistryError, subjectNotFound } from './state/errors.ts'
import { findByTag, findVersion, type RegistryView, resolveAlias, resolveStored } from './state/queries.ts'
import { LATEST_VERSION } from './state/schema-definition.ts'
import type { StoredSchema } from './state/state.ts'
import { qualifySubject } from './state/subjects.ts'

const CATCH_UP_MS = 1_000

type SchemaId = number | string

export interface RegistryAccessOptions {
  readonly clock: Clock
  readonly parts: RegistryContext
  readonly analyzer: ThreadedAnalyzer
  readonly rights: RegistryRights
  /** Aborted when the caller has gone. */
  readonly signal: AbortSignal
  onError(error: RegistryError): void
}

export class RegistryAccess implements SchemaAccess {
  readonly #options: RegistryAccessOptions
  #readsLocally = false

  constructor(options: RegistryAccessOptions) {
    this.#options = options
  }

  request<Result>(method: string, url: string, fields?: object): Promise<Result> {
    const { rights, signal } = this.#options
    const parts = method === 'GET' && this.#readsLocally ? local(this.#options.parts) : this.#options.parts
    const request = localRequestOf(method, url, fields, signal)
    return this.#explaining(() => callRoute(request, rights, parts) as Promise<Result>)
  }

  async catchUp(): Promise<boolean> {
    const { parts, clock } = this.#options
    this.#readsLocally = true
    const late = () => new KafkaError('REQUEST_TIMED_OUT')
    try {
      await withTimeout(clock, CATCH_UP_MS, parts.store.sync(), late, 'catch-up-schemas')
      return true
    } catch (error) {
      if (error instanceof KafkaError) return false
      throw error
    }
  }

  fromJson(subject: string, text: string, message?: string): Promise<Buffer> {
    const { parts, analyzer, rights, signal } = this.#options
    return this.#explaining(async () => {
      const found = await parts.store.read(view => {
        const name = resolveAlias(view.state, qualifySubject(subject))
        rights.require('DESCRIBE', name)
        const schema = findVersion(view.state, name, LATEST_VERSION, false)?.schema
        if (!schema) throw subjectNotFound(name)
        if (schema.definition.ruleSet)
          throw new RegistryError('NOT_PERMITTED', `${name} has rules, which only a serializer can run`)
        return { id: schema.id, source: this.#sourceOf(view, schema) }
      })
      const result = await analyzer.runFor(signal, encodePayload, { ...found, json: text, message })
      if ('bytes' in result) return result.bytes
      throw new RegistryError('BAD_REQUEST', `the JSON does not match ${subject}: ${result.fault}`)
    })
  }

  /** Asks the leader at most once, and not at all for the ids that the subject itself is known to have. */
  findSources(ids: readonly SchemaId[], subject: string): Promise<SchemaLookup[]> {
    const { store } = this.#options.parts
    const look = (view: RegistryView) =>
      ids.map((id): SchemaLookup => {
        const schema = findByTag(view.state, id, subject)?.schema
        if (!schema) return { fault: `has the schema ${id}, which is not registered` }
        try {
          return this.#sourceOf(view, schema)
        } catch (error) {
          if (!(error instanceof RegistryError)) throw error
          return { fault: `has the schema ${id}, which cannot be used: ${error.message}` }
        }
      })
    const areKnown = ids.every(id => store.peek(state => findByTag(state, id, subject))?.subject === subject)
    return this.#explaining(async () => (areKnown ? look(store.view) : store.read(look)))
  }

  /** Returns a schema for a thread, if the caller may see it and all to which it refers. */
  #sourceOf(view: RegistryView, schema: StoredSchema): KeyedSource {
    const { rights, analyzer } = this.#options
    if (!schema.versions.some(({ subject }) => rights.maySee(subject)))
      throw rights.refusal('DESCRIBE on the topic of a subject that has this schema')
    const resolved = resolveStored(view, schema)
    for (const { version } of resolved.dependencies) rights.require('DESCRIBE', version.subject)
    return analyzer.sourceOf(resolved)
  }

  async #explaining<Result>(run: () => Promise<Result>): Promise<Result> {
    try {
      return await run()
    } catch (thrown) {
      const error = registryErrorOf(thrown)
      this.#options.onError(error)
      const [name = 'BAD_REQUEST'] =
        Object.entries(RegistryCode).find(([, code]) => code === error.code) ?? []
      throw new HttpError(jsonResponse(error.status, { error: name, message: error.message }))
    }
  }
}

/** Returns a request to the REST API that has not come through a socket. */
export function localRequestOf(method: string, url: string, fields: object | undefined, signal: AbortSignal) {
  const read = async (bytesMax: number) => {
    const bytes = Buffer.from(JSON.stringify(fields ?? null))
    if (bytes.length <= bytesMax) return bytes
    throw new HttpError(jsonResponse(413, { error: `the request exceeds ${bytesMax} bytes` }))
  }
  return { method, url, signal, header: () => undefined, body: { ...NO_BODY, read } }
}

/** Returns the parts with a store whose reads ask no leader. */
function local({ store, ...parts }: RegistryContext): RegistryContext {
  const read: RegistryContext['store']['read'] = (look, options) =>
    store.read(look, { signal: options?.signal, isFresh: true })
  return {
    ...parts,
    store: {
      peek: find => store.peek(find),
      read,
      sync: () => store.sync(),
      view: store.view,
      write: (command, owner) => store.write(command, owner),
    },
  }
}
