/** A client for the REST API of Confluent's schema registry, which ours and others serve too. */
import { urlPath } from '../../base/http/url-path.ts'
import type { SchemaDependency, SchemaSource, SchemaType } from '../../schemas/format.ts'
import { contextOf, qualifySubject } from '../../services/registry/state/subjects.ts'
import type { ClientSettings } from '../connect/client-settings.ts'
import type { ClusterFlags, ConnectTerminal } from '../connect/cluster-flags.ts'
import { RestClient, type RestOptions, restOptionsFor } from '../connect/rest-client.ts'
import { REGISTRY } from '../connect/rest-servers.ts'
import { InputError } from '../failure.ts'
import type { CommandRun } from '../terminal.ts'

export interface RegistryReference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** A schema as it is registered. Old registries leave out the type of Avro. */
export interface RegistrySchema {
  readonly schemaType?: SchemaType | undefined
  readonly schema: string
  readonly references?: readonly RegistryReference[] | undefined
  readonly metadata?: unknown
  readonly ruleSet?: unknown
}

export interface RegistryVersion extends RegistrySchema {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly deleted?: boolean
  readonly aliases?: readonly string[]
}

/** The registry has refused a request. */
export class RegistryResponseError extends InputError {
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
/** The most entries that a registry returns for `/schemas`. */
const PAGE_ENTRIES = 1_000

export type RegistryRun<Options = unknown> = CommandRun<Options & ClusterFlags> & {
  readonly registry: RegistryClient
}

/** Returns a client. It connects with its first request. */
export async function connectRegistry(
  options: ClusterFlags,
  terminal: ConnectTerminal,
  known?: ClientSettings,
): Promise<RegistryClient> {
  return new RegistryClient(await restOptionsFor(REGISTRY, options, terminal, known))
}

/** Its methods reject with a `RegistryResponseError`, or with an `InputError` if no registry answers. */
export class RegistryClient {
  readonly hasLogin: boolean
  readonly #rest: RestClient

  constructor(options: RestOptions) {
    this.hasLogin = options.authorization !== undefined
    this.#rest = new RestClient(REGISTRY, MEDIA_TYPE, options)
  }

  async send<Result>(method: string, path: string, request?: object): Promise<Result> {
    const { origin, status, ...response } = await this.#rest.exchange(method, path, request)
    const result = response.result as { error_code?: number; message?: string } | undefined
    if (status === 200 && result !== undefined) return result as Result
    if (typeof result?.error_code === 'number')
      throw new RegistryResponseError(result.error_code, String(result.message))
    if (status === 401 || status === 403)
      throw new RegistryResponseError(status, `${origin} refuses the request`)
    throw new InputError(
      `${origin} has answered with status ${status}, and not as a schema registry: check --schema-registry-url`,
    )
  }

  /** Like `send`, but returns undefined if a subject, a version, a schema or a setting does not exist. */
  async find<Result>(method: string, path: string, request?: object): Promise<Result | undefined> {
    try {
      return await this.send<Result>(method, path, request)
    } catch (error) {
      if (error instanceof RegistryResponseError && Math.floor(error.code / 100) === 404) return undefined
      throw error
    }
  }

  /** Returns the numbers of a subject's versions, without the soft-deleted ones. */
  async versionsOf(subject: string): Promise<number[]> {
    return (await this.find<number[]>('GET', urlPath`/subjects/${subject}/versions`)) ?? []
  }

  /** Returns the versions that `/schemas` lists for a query, from all its pages. */
  async list(query: Readonly<Record<string, string>>): Promise<RegistryVersion[]> {
    const found = new Map<string, RegistryVersion>()
    for (let offset = 0, known = -1; found.size > known; ) {
      known = found.size
      const page = new URLSearchParams({
        subjectPrefix: ':*:',
        ...query,
        offset: `${offset}`,
        limit: `${PAGE_ENTRIES}`,
      })
      const versions = await this.send<RegistryVersion[]>('GET', `/schemas?${page}`)
      for (const version of versions) found.set(subjectVersionKey(version), version)
      offset += versions.length
    }
    return [...found.values()]
  }

  /** Like `list`, with the soft-deleted versions. If a registry does not mark them, it compares two lists. */
  async listWithDeleted(query: Readonly<Record<string, string>> = {}): Promise<RegistryVersion[]> {
    const all = await this.list({ ...query, deleted: 'true' })
    if (all.every(({ deleted }) => deleted !== undefined)) return all
    const live = new Set((await this.list(query)).map(subjectVersionKey))
    return all.map(version => ({ ...version, deleted: !live.has(subjectVersionKey(version)) }))
  }

  /** Returns a schema of a subject together with all that it refers to. */
  async sourceOf(subject: string, definition: RegistrySchema): Promise<SchemaSource> {
    const dependencies: SchemaDependency[] = []
    const names = new Set<string>()
    const visit = async (from: string, { references = [] }: RegistrySchema) => {
      for (const { name, version, ...target } of references) {
        if (names.has(name)) continue
        names.add(name)
        const subject = qualifySubject(target.subject, contextOf(from))
        const needed = await this.send<RegistryVersion>(
          'GET',
          urlPath`/subjects/${subject}/versions/${version}?deleted=true`,
        )
        await visit(subject, needed)
        dependencies.push({ name, text: needed.schema })
      }
    }
    await visit(subject, definition)
    return { type: definition.schemaType ?? 'AVRO', text: definition.schema, dependencies }
  }
}

export function subjectVersionKey({
  subject,
  version,
}: Pick<RegistryVersion, 'subject' | 'version'>): string {
  return `version ${version} of ${subject}`
}
