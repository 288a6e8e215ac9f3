/**
 * The view of what is wrong with a node. Clients cannot reach a node that is only a controller, so a broker
 * passes it on to `loggerhead cluster health`.
 */
import { reasonsOf } from '../metrics/health.ts'
import type { ViewContext } from './introspection-view.ts'

export function problems({ context: { cluster, space }, health }: ViewContext) {
  return {
    warnings: reasonsOf(health()),
    full: [...space.directories].flatMap(({ root, isRefusing }) => (isRefusing ? root : [])),
    twins: cluster.quorum?.twins.all ?? [],
  }
}
