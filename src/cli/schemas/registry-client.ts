/** A client for the REST API of Confluent's schema registry, which ours and others serve too. */
import * as v from 'valibot'
import { RegistryApi, RegistryVersion } from '../../apply/schemas/registry-api.ts'
import type { ClusterFlags, ConnectRun, ConnectTerminal } from '../connect/cluster-flags.ts'
import { RestClient, type RestOptions, restOptionsFor } from '../connect/rest-client.ts'
import { REGISTRY } from '../connect/services.ts'
import { InputError } from '../failure.ts'
import type { CommandRun } from '../terminal.ts'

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

const Visibility = v.object({ hidesSubjects: v.boolean() })

export type RegistryRun<Options = unknown> = CommandRun<Options & ClusterFlags> & {
  readonly registry: RegistryClient
}

/** Finds the cluster's registry, and returns a client for it. */
export async function connectRegistry(
  options: ClusterFlags,
  terminal: ConnectTerminal,
): Promise<RegistryClient> {
  return new RegistryClient(await restOptionsFor(REGISTRY, options, terminal))
}

/** Finds the cluster's registry, and calls `use` with a client for it. */
export async function withRegistry<T>(
  { terminal, options }: ConnectRun,
  use: (registry: RegistryClient) => Promise<T>,
): Promise<T> {
  return use(await connectRegistry(options, terminal))
}

/** Its methods reject with a `RegistryResponseError`, or with an `InputError` if no registry answers. */
export class RegistryClient extends RegistryApi {
  readonly hasLogin: boolean
  readonly #rest: RestClient

  constructor(options: RestOptions) {
    super()
    this.hasLogin = options.authorization !== undefined
    this.#rest = new RestClient(REGISTRY, MEDIA_TYPE, options)
  }

  async read<Result>(
    shape: v.GenericSchema<Result, unknown>,
    method: string,
    path: string,
    request?: object,
  ): Promise<Result> {
    const response = await this.#rest.exchange(method, path, request)
    const { origin, status } = response
    const result = response.result as { error_code?: unknown; message?: unknown } | undefined
    if (status === 200 && result !== undefined) return this.#rest.requireShape(shape, response)
    const refusal = typeof result?.message === 'string' ? result.message : `${origin} rejected the request`
    if (typeof result?.error_code === 'number') throw new RegistryResponseError(result.error_code, refusal)
    if (status === 401 || status === 403)
      throw new RegistryResponseError(status, `${origin} rejected the request`)
    throw new InputError(
      `${origin} responded with status ${status}, and does not appear to be a schema registry: check ` +
        '--schema-registry-url',
    )
  }

  subjects(): Promise<string[]> {
    return this.read(v.array(v.string()), 'GET', '/subjects')
  }

  /** Returns whether the lists omit subjects for this user, or undefined if the registry does not tell. */
  async hidesSubjects(): Promise<boolean | undefined> {
    const response = await this.#rest.exchange('GET', '/schemas/visibility')
    if (response.status >= 500)
      throw new RegistryResponseError(response.status, `${response.origin} has failed`)
    return v.is(Visibility, response.result) ? response.result.hidesSubjects : undefined
  }

  /** Returns the versions that `/schemas` lists for a query, from all its pages. */
  async list(query: Readonly<Record<string, string>>): Promise<RegistryVersion[]> {
    const found = new Map<string, RegistryVersion>()
    for (let offset = 0, known = -1; found.size > known;) {
      known = found.size
      const page = new URLSearchParams({
        subjectPrefix: ':*:',
        ...query,
        offset: `${offset}`,
        limit: `${PAGE_ENTRIES}`,
      })
      const versions = await this.read(v.array(RegistryVersion), 'GET', `/schemas?${page}`)
      for (const version of versions) found.set(subjectVersionKey(version), version)
      offset += versions.length
    }
    return [...found.values()]
  }

  /** Like `list`, with the soft-deleted versions. If a registry does not mark them, it compares two lists. */
  async listWithDeleted(query: Readonly<Record<string, string>> = {}): Promise<RegistryVersion[]> {
    const all = await this.list({ ...query, deleted: 'true' })
    if (all.every(({ deleted }) => typeof deleted === 'boolean')) return all
    const live = new Set((await this.list(query)).map(subjectVersionKey))
    return all.map(version => ({ ...version, deleted: !live.has(subjectVersionKey(version)) }))
  }
}

export function subjectVersionKey({
  subject,
  version,
}: Pick<RegistryVersion, 'subject' | 'version'>): string {
  return `version ${version} of ${subject}`
}
