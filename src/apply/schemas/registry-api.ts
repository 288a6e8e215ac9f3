/** The REST API of Confluent's schema registry, whether it is reached over HTTP or inside a broker. */
import { urlPath } from '../../base/http/url-path.ts'
import type { SchemaDependency, SchemaSource, SchemaType } from '../../schemas/format.ts'
import { contextOf, qualifySubject } from '../../services/registry/state/subjects.ts'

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

/** Returns the HTTP status with which the registry has refused a request. Undefined for other errors. */
export function registryStatusOf(error: unknown): number | undefined {
  const { code } = error as { code?: unknown }
  return typeof code === 'number' && code >= 400 ? Number(String(code).slice(0, 3)) : undefined
}

export abstract class RegistryApi {
  /** If the registry refuses the request, rejects with an error whose `code` is Confluent's `error_code`. */
  abstract send<Result>(method: string, path: string, request?: object): Promise<Result>

  /** Like `send`, but returns undefined if a subject, a version, a schema or a setting does not exist. */
  async find<Result>(method: string, path: string, request?: object): Promise<Result | undefined> {
    try {
      return await this.send<Result>(method, path, request)
    } catch (error) {
      if (registryStatusOf(error) === 404) return undefined
      throw error
    }
  }

  /** Returns the numbers of a subject's versions, without the soft-deleted ones. */
  async versionsOf(subject: string): Promise<number[]> {
    return (await this.find<number[]>('GET', urlPath`/subjects/${subject}/versions`)) ?? []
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
