/**
 * AlterClientQuotas: sets and removes quotas. A quota applies to a user, a client id, a pair of both, or an
 * address.
 *
 * A change takes effect with the next request, and is kept after a restart. `broker/quotas` enforces the
 * quotas.
 */

import type { QuotaAlteration } from '../../cluster/controller/client-quota-alteration.ts'
import { type QuotaEntity, quotaEntityKey, sortedEntity } from '../../cluster/metadata/client-quotas.ts'
import { AlterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const alterClientQuotas = handler(AlterClientQuotas, {
  versions: [0, 1],
  isForController: true,
  notes:
    'Unauthenticated clients count as the user ANONYMOUS. Produce quotas count request bytes, and ' +
    'Fetch quotas count record bytes. request_percentage limits time on the event loop, from decoding ' +
    'a request until its handler first waits. A new client starts with the quota of one window ' +
    '(quota.window.size.seconds), not of all windows. Host names other than localhost are not resolved.',
  async handle(request, context) {
    const budget = budgetOf(context)
    const byEntity = new Map<string, QuotaAlteration[]>()
    await budget.startEach(request.entries, ({ entity: parts, ops }) => {
      const entity = new Map(parts.map(({ entityType, entityName }) => [entityType, entityName]))
      const key = quotaEntityKey(sortedEntity(entity))
      // The first entry counts, and one more makes it a duplicate.
      byEntity.set(key, [...(byEntity.get(key)?.slice(0, 1) ?? []), { entity, ops }])
    })
    const alterPart = (part: QuotaAlteration[][]) => alter(part.flat(), request.validateOnly, context)
    return { entries: await budget.answerInParts([...byEntity.values()], alterPart) }
  },
})

async function alter(
  alterations: readonly QuotaAlteration[],
  validateOnly: boolean,
  { broker }: HandlerContext,
) {
  try {
    const altered = await broker.cluster.admin.alterClientQuotas(alterations, validateOnly)
    return altered.map(({ entity, error }) => ({
      errorCode: error?.code ?? 0,
      errorMessage: error?.message ?? null,
      entity: wireEntityOf(entity),
    }))
  } catch (error) {
    const failure = wireErrorOf(error, broker)
    return alterations.map(({ entity }) => ({ ...failure, entity: wireEntityOf(entity) }))
  }
}

function wireEntityOf(entity: QuotaEntity) {
  return Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName }))
}
