/** DescribeClientQuotas: returns the quotas that match a filter. */
import { QuotaKey } from '../../cluster/controller/client-quota-alteration.ts'
import type { QuotaValues } from '../../cluster/metadata/client-quotas.ts'
import { DescribeClientQuotas } from '../../protocol/messages/describe-client-quotas.ts'
import { handler } from '../dispatch/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const describeClientQuotas = handler(DescribeClientQuotas, {
  versions: [0, 1],
  kind: 'query',
  handle({ components, strict }, { broker }) {
    try {
      const found = broker.cluster.metadata.clientQuotas.find(components, strict)
      return {
        errorCode: 0,
        errorMessage: '',
        entries: found.map(({ entity, values }) => ({
          entity: Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName })),
          values: inKafkasOrder(values),
        })),
      }
    } catch (error) {
      return { ...wireErrorOf(error, broker), entries: null }
    }
  },
})

/** Clients read values by position. Kafka's order is that of a hash table, which grows at four keys. */
function inKafkasOrder(values: QuotaValues): { key: string; value: number }[] {
  const { PRODUCER_BYTE_RATE, CONSUMER_BYTE_RATE, CONTROLLER_MUTATION_RATE, REQUEST_PERCENTAGE } = QuotaKey
  const others = [CONSUMER_BYTE_RATE, CONTROLLER_MUTATION_RATE, REQUEST_PERCENTAGE]
  const order: string[] = values.size < 4 ? [...others, PRODUCER_BYTE_RATE] : [PRODUCER_BYTE_RATE, ...others]
  return Array.from(values, ([key, value]) => ({ key, value })).sort(
    (a, b) => order.indexOf(a.key) - order.indexOf(b.key),
  )
}
