/** Carries out the requests that set or delete passwords, or revoke users. See `access-management`. */

import {
  alterCredentials,
  type CredentialAlterations,
} from '../../cluster/controller/credential-alteration.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { requireAccessManagement } from '../requests/access-management.ts'
import { budgetOf } from '../requests/metered-request.ts'
import type { RequestContext } from '../requests/request-context.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

/** Returns a response with one result for each user. */
export async function alterUsers(request: CredentialAlterations, context: RequestContext) {
  const deletions = Map.groupBy(request.deletions, ({ name }) => name)
  const upsertions = Map.groupBy(request.upsertions, ({ name }) => name)
  const revocations = Map.groupBy(request.revocations ?? [], ({ name }) => name)
  const alterationsOf = (users: string[]) => ({
    deletions: users.flatMap(user => deletions.get(user) ?? []),
    upsertions: users.flatMap(user => upsertions.get(user) ?? []),
    revocations: users.flatMap(user => revocations.get(user) ?? []),
  })
  const users = new Set([...deletions.keys(), ...upsertions.keys(), ...revocations.keys()])
  // The caller comes last, because all parts after its own deletion would be refused.
  if (users.delete(context.session.user)) users.add(context.session.user)
  return {
    results: await budgetOf(context).answerInParts([...users], part => alter(alterationsOf(part), context)),
  }
}

async function alter(request: CredentialAlterations, { broker, session }: RequestContext) {
  const { cluster, random, logger } = broker
  const { revocations = [] } = request
  const revoked = new Set(revocations.map(({ name }) => name))
  try {
    // The response has an error for each user, and no place for one about the whole request.
    requireAccessManagement({ broker, session })
    const altered = await cluster.admin.changeAccess(() => {
      const { credentials } = cluster.metadata
      // A request that has waited behind its user's deletion, or behind `auth enable`, must not undo it.
      if (credentials.isRevoked(session)) throw new KafkaError('CLUSTER_AUTHORIZATION_FAILED')
      requireAccessManagement({ broker, session })
      return alterCredentials(credentials, request, random)
    })
    for (const { user } of altered.filter(({ error }) => !error)) {
      const fields = { event: 'user-changed', user, by: session.user, client: session.clientHost }
      logger.info(fields, revoked.has(user) ? 'a user was revoked' : "a user's password was set or deleted")
    }
    return altered.map(({ user, error }) => ({
      user,
      errorCode: error?.code ?? 0,
      errorMessage: error?.message ?? null,
    }))
  } catch (error) {
    const users = new Set(
      [...request.deletions, ...request.upsertions, ...revocations].map(({ name }) => name),
    )
    const outcome = wireErrorOf(error, broker)
    return Array.from(users, user => ({ user, ...outcome }))
  }
}
