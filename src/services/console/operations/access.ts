/** Lists and changes users, access rules and quotas. Each route sends Kafka's requests as the caller. */
import * as v from 'valibot'
import { createAcls, deleteAcls, findAcls } from '../../../client/admin/acls.ts'
import { alterQuotas, findQuotas } from '../../../client/admin/quotas.ts'
import { deleteUser, listUsers, mechanismName, setPassword } from '../../../client/admin/users.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../../security/acl.ts'
import type { AclFilter } from '../../../security/acl-filter.ts'
import { apiError } from '../../api/failure.ts'
import { kafkaString, LISTING, pageOf } from '../listing.ts'
import { route } from '../route.ts'
import { aclNamesSchema, aclOf, namedAclOf } from './named-acl.ts'

const filled = v.pipe(kafkaString, v.nonEmpty('must not be empty'))

const RULE = {
  permission: v.optional(aclNamesSchema(AclPermission), 'ALLOW'),
  principal: v.pipe(filled, v.description('`User:NAME`, or `User:*` for everyone.')),
  host: v.optional(filled, '*'),
  resourceType: aclNamesSchema(ResourceType),
  patternType: v.optional(aclNamesSchema(PatternType), 'LITERAL'),
  name: filled,
}

const ALL_RULES: AclFilter = {
  permission: AclPermission.ANY,
  principal: null,
  host: null,
  operation: AclOperation.ANY,
  resourceType: ResourceType.ANY,
  patternType: PatternType.ANY,
  resourceName: null,
}

const entity = v.pipe(
  v.array(v.strictObject({ type: v.picklist(['user', 'client-id', 'ip']), name: v.nullable(kafkaString) })),
  v.maxLength(2),
  v.description('The entity that the quota applies to. A null name means the default for its type.'),
)

export const accessRoutes = {
  'GET /users': route({
    summary: 'Lists the users whose passwords are stored in the cluster.',
    input: v.strictObject(LISTING),
    right: 'delegated',
    async serve(listing, { client, host }) {
      const { rows, total } = pageOf(await listUsers(await client()), listing, ({ name }) => name)
      const users = rows.map(({ name, mechanisms }) => ({ name, mechanisms: mechanisms.map(mechanismName) }))
      return { rows: users, total, needsLogin: host.auth.needsLogin }
    },
  }),
  'POST /users': route({
    summary: 'Creates a user. With `replace`, sets a new password if the user exists.',
    input: v.strictObject({ name: filled, password: filled, replace: v.optional(v.boolean(), false) }),
    right: 'delegated',
    async serve({ name, password, replace }, call) {
      const client = await call.client()
      if (!replace && (await listUsers(client)).some(user => user.name === name))
        throw apiError(409, 'USER_EXISTS', `user ${name} already exists`)
      throwIfAny(await setPassword(client, name, password, call.host.random))
    },
  }),
  'DELETE /users': route({
    summary: "Deletes a user. The user's ACLs are kept.",
    input: v.strictObject({ name: filled }),
    right: 'delegated',
    async serve({ name }, call) {
      const client = await call.client()
      const user = (await listUsers(client)).find(user => user.name === name)
      if (!user) throw new KafkaError('RESOURCE_NOT_FOUND', `user ${name} does not exist`)
      throwIfAny(await deleteUser(client, user))
    },
  }),
  'GET /acls': route({
    summary: 'Lists the ACLs. The filter matches the principal and the resource name.',
    input: v.strictObject(LISTING),
    right: 'delegated',
    async serve(listing, { client, host }) {
      const hasAuthorizer = host.settings.value('authorizer.class.name') !== ''
      const acls = hasAuthorizer ? await findAcls(await client(), [ALL_RULES]) : []
      const named = acls.map(acl => ({ acl, text: `${acl.principal} ${acl.resourceName}` }))
      const { rows, total } = pageOf(named, listing, ({ text }) => text)
      return { rows: rows.map(({ acl }) => namedAclOf(acl)), total, hasAuthorizer }
    },
  }),
  'POST /acls': route({
    summary: 'Creates one ACL for each of the given operations.',
    input: v.strictObject({
      ...RULE,
      operations: v.pipe(
        v.array(aclNamesSchema(AclOperation)),
        v.minLength(1, 'choose at least one'),
        v.maxLength(16),
      ),
    }),
    right: 'delegated',
    async serve({ operations, ...rule }, { client }) {
      const acls = operations.map(operation => aclOf({ ...rule, operation }))
      throwIfAny(...(await createAcls(await client(), acls)))
    },
  }),
  'DELETE /acls': route({
    summary: 'Deletes exactly one ACL.',
    input: v.strictObject({ ...RULE, operation: aclNamesSchema(AclOperation) }),
    right: 'delegated',
    async serve(rule, { client }) {
      const deleted = await deleteAcls(await client(), [aclOf(rule)])
      if (deleted.length === 0) throw new KafkaError('RESOURCE_NOT_FOUND', 'the ACL does not exist')
    },
  }),
  'GET /quotas': route({
    summary: 'Lists the quotas, one row for each entity and kind.',
    input: v.strictObject(LISTING),
    right: 'delegated',
    async serve(listing, { client }) {
      const quotas = (await findQuotas(await client(), [])).flatMap(({ entity, values }) => {
        const whom = entity.map(({ type, name }) => `${type} ${name ?? ''}`).join(' ')
        return Array.from(values, ([key, value]) => ({ text: `${whom} ${key}`, entity, key, value }))
      })
      const { rows, total } = pageOf(quotas, listing, ({ text }) => text)
      return { rows: rows.map(({ text: _, ...quota }) => quota), total }
    },
  }),
  'PUT /quotas': route({
    summary: 'Sets a quota, such as `producer_byte_rate`. A null value removes it.',
    input: v.strictObject({ entity, key: filled, value: v.nullable(v.number()) }),
    right: 'delegated',
    async serve({ entity, key, value }, { client }) {
      throwIfAny(await alterQuotas(await client(), entity, new Map([[key, value ?? undefined]])))
    },
  }),
}

function throwIfAny(...errors: (KafkaError | undefined)[]): void {
  for (const error of errors) if (error) throw error
}
