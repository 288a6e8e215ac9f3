/** Reads and changes the quotas of users, client ids and addresses. */
import type { KafkaError } from '../../protocol/errors.ts'
import { AlterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import { DescribeClientQuotas } from '../../protocol/messages/describe-client-quotas.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

export interface EntityPart {
  /** The type of the entity: `user`, `client-id` or `ip`. */
  readonly type: string
  /** The name of the entity, or null for the default of the type. */
  readonly name: string | null
}

export interface EntityFilter {
  readonly type: string
  readonly match: 'name' | 'default' | 'any'
  /** The name of the user, the client id or the address to match. Null if `match` is not `name`. */
  readonly name: string | null
}

export interface Quota {
  readonly entity: readonly EntityPart[]
  readonly values: ReadonlyMap<string, number>
}

const matches = { name: 0, default: 1, any: 2 } as const

/**
 * Returns the quotas whose entities match every filter. If `strict` is true, an entity is excluded if it has
 * a type that no filter names, such as a client id in addition to a user.
 */
export async function findQuotas(
  client: KafkaClient,
  filters: readonly EntityFilter[],
  { strict = false }: { strict?: boolean } = {},
): Promise<Quota[]> {
  const answer = await client.ask(DescribeClientQuotas, {
    components: filters.map(({ type, name, match }) => ({
      entityType: type,
      matchType: matches[match],
      match: match === 'name' ? name : null,
    })),
    strict,
  })
  requireSuccess(answer.errorCode, answer.errorMessage)
  return (answer.entries ?? []).map(({ entity, values }) => ({
    entity: entity.map(({ entityType, entityName }) => ({ type: entityType, name: entityName })),
    values: new Map(
      values.toSorted((a, b) => (a.key < b.key ? -1 : 1)).map(({ key, value }) => [key, value]),
    ),
  }))
}

/** Sets the quotas of one entity. A quota whose value is undefined is removed. Returns the error, if any. */
export async function alterQuotas(
  client: KafkaClient,
  entity: readonly EntityPart[],
  values: ReadonlyMap<string, number | undefined>,
  { validateOnly = false }: { validateOnly?: boolean } = {},
): Promise<KafkaError | undefined> {
  const answer = await client.askController(AlterClientQuotas, {
    entries: [
      {
        entity: entity.map(({ type, name }) => ({ entityType: type, entityName: name })),
        ops: [...values].map(([key, value]) => ({ key, value: value ?? 0, remove: value === undefined })),
      },
    ],
    validateOnly,
  })
  const entry = answer.entries[0]
  return errorOf(entry?.errorCode ?? 0, entry?.errorMessage)
}
