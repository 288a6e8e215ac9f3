/** AlterUserScramCredentials: sets and deletes the passwords of users. They can log in with them at once. */
import { alterCredentials } from '../../cluster/controller/credential-alteration.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { Operation } from '../../security/acl.ts'
import { ANONYMOUS } from '../context.ts'
import { mayAlterCluster, requireClusterRight } from '../requests/access.ts'
import { handler } from '../requests/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const alterUserScramCredentials = handler(AlterUserScramCredentials, {
  versions: [0, 0],
  isForController: (_, context) => mayAlterCluster(context),
  notes: 'A deleted user loses its open connections with their next request.',
  async handle(request, { broker, session }) {
    const { cluster, random, logger } = broker
    try {
      // The response has an error for each user, and no place for one about the whole request.
      requireClusterRight({ broker, session }, Operation.ALTER)
      // Without access rules, a stranger could make himself `root` of the key-value store.
      const { isEnabled } = cluster.metadata.storeAccess
      if (isEnabled && !broker.authorizer && session.user === ANONYMOUS && !session.isInternal)
        throw new KafkaError(
          'CLUSTER_AUTHORIZATION_FAILED',
          'the key-value store has logins, so log in first',
        )
      const altered = await cluster.admin.changeAccess(() => {
        const { credentials } = cluster.metadata
        // A request that has waited behind its user's deletion must not undo it.
        if (credentials.isDeleted(session)) throw new KafkaError('CLUSTER_AUTHORIZATION_FAILED')
        return alterCredentials(credentials, request, random)
      })
      for (const { user } of altered.filter(({ error }) => !error)) {
        const fields = { event: 'user-changed', user, by: session.user, client: session.clientHost }
        logger.info(fields, 'the password of a user was set or deleted')
      }
      return {
        results: altered.map(({ user, error }) => ({
          user,
          errorCode: error?.code ?? 0,
          errorMessage: error?.message ?? null,
        })),
      }
    } catch (error) {
      const users = new Set([...request.deletions, ...request.upsertions].map(({ name }) => name))
      const outcome = wireErrorOf(error, broker)
      return { results: Array.from(users, user => ({ user, ...outcome })) }
    }
  },
})
