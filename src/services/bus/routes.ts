/** The lists of all routes of `/events/v1`, and of all methods that other brokers call. */
import type { Routes } from '../router.ts'
import type { Remote } from './core/remote.ts'
import type { Route } from './core/route.ts'
import { streamRoutes } from './http/stream-routes.ts'
import { clusterAddresses } from './push/sender.ts'

export const ROUTES: Routes<Route> = {
  // publish
  ...streamRoutes,
  // queues
  // subscriptions
  // mirrors
}

export const REMOTES: readonly Remote[] = [
  clusterAddresses,
  // publish
  // proxy
  // queues
  // state
]
