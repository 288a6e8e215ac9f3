/** Lists the connections of Kafka clients to all brokers. */
import * as v from 'valibot'
import type { ClientOrder } from '../../../broker/introspection/clients.ts'
import { onCluster } from '../../api/rights.ts'
import { kafkaString } from '../listing.ts'
import { route } from '../route.ts'
import { splitBrokerResults } from './broker-results.ts'

const ROWS_MAX = 100
const ORDERS: readonly ClientOrder[] = ['requests', 'in', 'out', 'opened', 'trouble']

export const clientRoutes = {
  'GET /clients': route({
    summary: 'Lists the first 100 connections in the given order, with their rates and latest errors.',
    input: v.strictObject({
      filter: v.optional(kafkaString, ''),
      sort: v.optional(v.picklist(ORDERS.flatMap(order => [order, `-${order}`])), '-trouble'),
    }),
    right: () => [onCluster()],
    async serve({ filter, sort }, { host }) {
      const question = {
        filter,
        order: sort.replace('-', '') as ClientOrder,
        isAscending: !sort.startsWith('-'),
      }
      const { values, silent } = splitBrokerResults(
        await host.unchecked.introspection.askAll('clients', question),
      )
      const sum = (of: (value: (typeof values)[number]['value']) => number) =>
        values.reduce((sum, { value }) => sum + of(value), 0)
      const rows = values
        .flatMap(({ nodeId, value }) => value.rows.map(row => ({ nodeId, ...row })))
        .sort((a, b) => a.rank - b.rank || a.openedAt - b.openedAt)
        .slice(0, ROWS_MAX)
        .map(({ rank: _, ...row }) => row)
      return {
        rows,
        total: sum(({ total }) => total),
        connections: sum(({ totals }) => totals.connections),
        throttled: sum(({ totals }) => totals.throttled),
        rates: {
          requests: sum(({ totals }) => totals.requests),
          bytesIn: sum(({ totals }) => totals.bytesIn),
          bytesOut: sum(({ totals }) => totals.bytesOut),
        },
        since: Math.max(...values.map(({ value }) => value.since)),
        silent,
      }
    },
  }),
}
