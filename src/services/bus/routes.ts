/** The lists of all routes of `/events/v1`, and of all methods that other brokers call. */
import type { Routes } from '../router.ts'
import type { RemoteMethod } from './core/remote.ts'
import type { BusRoute } from './core/route.ts'
import { findPartitionCounts } from './http/added-partitions.ts'
import { appendAtLeader } from './http/idempotency.ts'
import { publishRoutes } from './http/publish.ts'
import { queueRoutes, settleReceipts } from './http/queues.ts'
import { streamRoutes } from './http/stream-routes.ts'
import { mirrorRemotes, mirrorRoutes } from './mirror/mirror-routes.ts'
import { mirrorKind } from './mirror/mirrors.ts'
import { PROXY_REMOTES } from './proxy/consumer-routes.ts'
import { subscriptionPositions } from './push/positions.ts'
import { subscriptionRemotes, subscriptionRoutes } from './push/routes.ts'
import { subscriptionKind } from './push/subscription-worker.ts'
import type { WorkerKind } from './state/worker-supervisor.ts'

export const BUS_ROUTES: Routes<BusRoute> = {
  ...publishRoutes,
  ...streamRoutes,
  ...queueRoutes,
  ...subscriptionRoutes,
  ...mirrorRoutes,
}

export const REMOTES: readonly RemoteMethod[] = [
  appendAtLeader,
  findPartitionCounts,
  settleReceipts,
  ...mirrorRemotes,
  ...PROXY_REMOTES,
  ...subscriptionRemotes,
  subscriptionPositions,
]

/** The kinds of workers whose records are in `__push_state`. */
export const WORKER_KINDS: readonly WorkerKind[] = [mirrorKind, subscriptionKind]
