/** A client for the REST API of Confluent's schema registry, which ours and others serve too. */

import { sendRequest } from '../../base/node/http/http-client.ts'
import { type TlsClient, TlsError } from '../../base/tls.ts'
import type { Dependency, SchemaSource, SchemaType } from '../../schemas/format.ts'
import { path } from '../../schemas/registry-path.ts'
import { contextOf, qualify } from '../../services/registry/state/subjects.ts'
import { InputError } from '../failure.ts'

export interface Reference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** A schema as it is registered. Old registries leave out the type of Avro. */
export interface Definition {
  readonly schemaType?: SchemaType | undefined
  readonly schema: string
  readonly references?: readonly Reference[] | undefined
  readonly metadata?: unknown
  readonly ruleSet?: unknown
}

export interface Version extends Definition {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly deleted?: boolean
  readonly aliases?: readonly string[]
}

export interface RegistryClientOptions {
  /** The servers of one registry. The next one is tried if one refuses the connection. */
  readonly urls: readonly URL[]
  readonly timeoutMs: number
  readonly tls: TlsClient | undefined
  readonly authorization: string | undefined
}

/** The registry has refused a request. */
export class RegistryRefusal extends InputError {
  /** Confluent's `error_code`. Its first three digits are the status. */
  readonly code: number

  constructor(code: number, message: string) {
    // The commands have options for these parameters.
    const text = message.replace(/[.\s]+$/, '').replace(/\b(force|permanent)=true/, '--$1')
    super(`${text} (${code})${ADVICE[String(code).slice(0, 3)] ?? ADVICE[code] ?? ''}`)
    this.code = code
  }
}

const ADVICE: Readonly<Record<string, string>> = {
  401: ': use --user or LOGGERHEAD_TOKEN, and check their values',
  40401: ': loggerhead schema list shows the existing subjects',
}
const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'
const NOT_CONNECTED = /^(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(?:HOST|NET)UNREACH)$/
/** The most entries that a registry returns for `/schemas`. */
const PAGE_ENTRIES = 1_000

/** Its methods reject with a `RegistryRefusal`, or with an `InputError` if no registry answers. */
export class RegistryClient {
  readonly #options: RegistryClientOptions
  #urls: readonly URL[]

  constructor(options: RegistryClientOptions) {
    this.#options = options
    this.#urls = options.urls
  }

  get hasLogin(): boolean {
    return this.#options.authorization !== undefined
  }

  async send<Result>(method: string, path: string, request?: object): Promise<Result> {
    const { url, status, body } = await this.#exchange(method, path, request && JSON.stringify(request))
    const result = parseJson(body) as { error_code?: number; message?: string } | undefined
    if (status === 200 && result !== undefined) return result as Result
    if (typeof result?.error_code === 'number')
      throw new RegistryRefusal(result.error_code, String(result.message))
    if (status === 401 || status === 403)
      throw new RegistryRefusal(status, `${url.origin} refuses the request`)
    throw new InputError(
      `${url.origin} has answered with status ${status}, and not as a schema registry: check --registry`,
    )
  }

  /** Like `send`, but returns undefined if a subject, a version, a schema or a setting does not exist. */
  async find<Result>(method: string, path: string, request?: object): Promise<Result | undefined> {
    try {
      return await this.send<Result>(method, path, request)
    } catch (error) {
      if (error instanceof RegistryRefusal && Math.floor(error.code / 100) === 404) return undefined
      throw error
    }
  }

  /** Returns the numbers of a subject's versions, without the soft-deleted ones. */
  async versionsOf(subject: string): Promise<number[]> {
    return (await this.find<number[]>('GET', path`/subjects/${subject}/versions`)) ?? []
  }

  /** Returns the versions that `/schemas` lists for a query, from all its pages. */
  async list(query: Readonly<Record<string, string>>): Promise<Version[]> {
    const found = new Map<string, Version>()
    for (let offset = 0, known = -1; found.size > known; ) {
      known = found.size
      const page = new URLSearchParams({
        subjectPrefix: ':*:',
        ...query,
        offset: `${offset}`,
        limit: `${PAGE_ENTRIES}`,
      })
      const versions = await this.send<Version[]>('GET', `/schemas?${page}`)
      for (const version of versions) found.set(keyOf(version), version)
      offset += versions.length
    }
    return [...found.values()]
  }

  /** Like `list`, with the soft-deleted versions. If a registry does not mark them, it compares two lists. */
  async listWithDeleted(query: Readonly<Record<string, string>> = {}): Promise<Version[]> {
    const all = await this.list({ ...query, deleted: 'true' })
    if (all.every(({ deleted }) => deleted !== undefined)) return all
    const live = new Set((await this.list(query)).map(keyOf))
    return all.map(version => ({ ...version, deleted: !live.has(keyOf(version)) }))
  }

  /** Returns a schema of a subject together with all that it refers to. */
  async sourceOf(subject: string, definition: Definition): Promise<SchemaSource> {
    const dependencies: Dependency[] = []
    const names = new Set<string>()
    const visit = async (from: string, { references = [] }: Definition) => {
      for (const { name, version, ...target } of references) {
        if (names.has(name)) continue
        names.add(name)
        const subject = qualify(target.subject, contextOf(from))
        const needed = await this.send<Version>(
          'GET',
          path`/subjects/${subject}/versions/${version}?deleted=true`,
        )
        await visit(subject, needed)
        dependencies.push({ name, text: needed.schema })
      }
    }
    await visit(subject, definition)
    return { type: definition.schemaType ?? 'AVRO', text: definition.schema, dependencies }
  }

  async #exchange(method: string, path: string, body: string | undefined) {
    const { timeoutMs, tls, authorization } = this.#options
    const headers = {
      accept: MEDIA_TYPE,
      'content-type': MEDIA_TYPE,
      ...(authorization && { authorization }),
    }
    for (let urls = this.#urls; ; urls = urls.slice(1)) {
      const url = urls[0]!
      try {
        const request = {
          method,
          path: url.pathname.replace(/\/$/, '') + path,
          headers,
          body,
          timeoutMs,
          tls,
        }
        const response = await sendRequest(url, request)
        this.#urls = [...new Set([url, ...this.#urls])]
        return { url, ...response }
      } catch (error) {
        const { code = '' } = error as NodeJS.ErrnoException
        if (urls.length === 1 || !NOT_CONNECTED.test(code)) throw unreachable(url, error as Error)
      }
    }
  }
}

export function keyOf({ subject, version }: Pick<Version, 'subject' | 'version'>): string {
  return `version ${version} of ${subject}`
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function unreachable({ origin }: URL, error: NodeJS.ErrnoException): InputError {
  const advice =
    error instanceof TlsError
      ? 'check the URL, --tls-ca, --tls-cert and --tls-key'
      : error.code === 'ETIMEDOUT'
        ? 'wait longer with --timeout'
        : 'set another address with --registry or LOGGERHEAD_SCHEMA_REGISTRY'
  const reason = error.code === 'ECONNREFUSED' ? 'connection refused' : error.message
  return new InputError(`no schema registry at ${origin} (${reason}): ${advice}`)
}
