/**
 * AlterClientQuotas: sets and removes quotas. A quota applies to a user, a client id, a pair of both, or an
 * address.
 *
 * A change takes effect with the next request, and is kept after a restart. `broker/quotas` enforces the
 * quotas.
 */
import { AlterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import { handler } from '../requests/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const alterClientQuotas = handler(AlterClientQuotas, {
  versions: [0, 1],
  isForController: true,
  notes:
    'Clients that have not logged in have the user ANONYMOUS. Produce counts the bytes of the request, Fetch those of the records. ' +
    'request_percentage limits the time on the event loop, from decoding a request until its handler first waits. ' +
    'A new client starts with the quota of one window (quota.window.size.seconds) instead of all windows. ' +
    'Host names are not resolved, except localhost.',
  async handle(request, { broker }) {
    const alterations = request.entries.map(({ entity, ops }) => ({
      entity: new Map(entity.map(({ entityType, entityName }) => [entityType, entityName])),
      ops,
    }))
    try {
      const altered = await broker.cluster.admin.alterClientQuotas(alterations, request.validateOnly)
      return {
        entries: altered.map(({ entity, error }) => ({
          errorCode: error?.code ?? 0,
          errorMessage: error?.message ?? null,
          entity: Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName })),
        })),
      }
    } catch (error) {
      const { errorCode, errorMessage } = wireErrorOf(error, broker)
      return { entries: request.entries.map(({ entity }) => ({ errorCode, errorMessage, entity })) }
    }
  },
})
