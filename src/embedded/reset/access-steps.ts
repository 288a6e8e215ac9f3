/** The steps of a reset for users and their rights. */

import { bootstrapUsersOf, upsertionOf } from '../../broker/authentication/bootstrap-users.ts'
import type { BrokerContext } from '../../broker/dispatch/broker-context.ts'
import { upsertCredentials } from '../../cluster/controller/credential-alteration.ts'
import type { AccessChange } from '../../cluster/metadata/access-records.ts'
import { aclKey } from '../../security/acls.ts'
import { isPasswordOf, ScramMechanism } from '../../security/credentials.ts'
import type { ResetTarget } from './reset-target.ts'

/** Leaves only the users of the options, with their first passwords. These users stay logged in. */
export function restoreUsers({ nodes, declared }: ResetTarget): Promise<void> {
  return nodes.onController(async context => {
    const { credentials } = context.cluster.metadata
    const first = [...new Map([...(declared?.readAccess().users ?? []), ...bootstrapUsersOf(context.config)])]
    const others = [...credentials.users].filter(user => !first.some(([name]) => name === user))
    const removals = others.flatMap(user =>
      Array.from(
        credentials.credentialsOf(user)!.keys(),
        mechanism => ({ type: 'scramCredential', user, mechanism, value: null }) as const,
      ),
    )
    const revocations = Array.from(
      credentials.revocations.keys(),
      user => ({ type: 'revocations', user, value: null }) as const,
    )
    await change(context, [...removals, ...revocations])
    const changed = []
    for (const mechanism of Object.values(ScramMechanism))
      for (const user of first) {
        const credential = credentials.credentialsOf(user[0])?.get(mechanism)
        if (!credential || !(await isPasswordOf(credential, mechanism, user[1])))
          changed.push(await upsertionOf(user, mechanism, context.random))
      }
    await change(context, upsertCredentials(credentials, changed, context.random))
  })
}

/** Leaves only the declared ACLs. Removes delegation tokens, access keys, and the roles of the store. */
export function removeAccessRules({ nodes, declared }: ResetTarget): Promise<void> {
  return nodes.onController(context => {
    const { acls, tokens, accessKeys, storeAccess } = context.cluster.metadata
    const { isEnabled, users, roles } = storeAccess
    const first = new Map(declared?.declaration.acls.map(({ acl }) => [aclKey(acl), acl]))
    const others = acls.all.filter(acl => !first.has(aclKey(acl)))
    return change(context, [
      ...others.map(acl => ({ type: 'acl', acl, isRemoved: true }) as const),
      ...[...first.values()]
        .filter(acl => !acls.has(aclKey(acl)))
        .map(acl => ({ type: 'acl', acl, isRemoved: false }) as const),
      ...Array.from(tokens.all, ([tokenId]) => ({ type: 'delegationToken', tokenId, value: null }) as const),
      ...Array.from(
        accessKeys.keys(),
        accessKeyId => ({ type: 'accessKey', accessKeyId, value: null }) as const,
      ),
      ...(isEnabled ? [{ type: 'storeLogin', isEnabled: false } as const] : []),
      ...Array.from(users.keys(), name => ({ type: 'storeUser', name, value: null }) as const),
      ...Array.from(roles.keys(), name => ({ type: 'storeRole', name, value: null }) as const),
    ])
  })
}

async function change({ cluster }: BrokerContext, changes: readonly AccessChange[]): Promise<void> {
  if (changes.length > 0) await cluster.admin.changeAccess(() => ({ changes, result: undefined }))
}
