/** DescribeClientQuotas: returns the quotas that match a filter. */
import { DescribeClientQuotas } from '../../protocol/messages/describe-client-quotas.ts'
import { handler } from '../requests/handler.ts'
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
          values: Array.from(values, ([key, value]) => ({ key, value })),
        })),
      }
    } catch (error) {
      return { ...wireErrorOf(error, broker), entries: null }
    }
  },
})
