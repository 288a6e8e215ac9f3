/**
 * Opens the event bus. Its own API is below `/events/v1`, and that of Confluent's REST Proxy at all other
 * paths.
 *
 * Invariant: the bus has no rights of its own. It reads and writes topics as the user who has logged in, or
 * who has created a subscription or a mirror.
 */

import { implement } from '../contract.ts'
import type { Service } from '../service.ts'
import { BusApi } from './api.ts'
import { EventBus } from './contract.ts'
import { Bus, type BusHost } from './core/context.ts'
import { registerDeliveryMetrics } from './core/delivery-memory.ts'
import { IdempotencyTable } from './http/idempotency.ts'
import { PublishMetrics } from './http/publish.ts'
import { QueueMembers } from './http/queues.ts'
import { SseStreams } from './http/sse-streams.ts'
import { Mirrors } from './mirror/mirrors.ts'
import { openProxy, PROXY_ROUTES } from './proxy/proxy.ts'
import { registerPushMetrics } from './push/metrics.ts'
import { BUS_ROUTES, REMOTES, WORKER_KINDS } from './routes.ts'
import { snapshotParticipantOf } from './snapshot-participant.ts'
import { WorkerSupervisors } from './state/worker-supervisor.ts'

const OWN_PATHS = /^\/(?:events|openapi\.json)(?:[/?]|$)/

export function open(host: BusHost): Service {
  const bus = new Bus(host)
  // These parts have metrics, which exist before their first use.
  bus.part(IdempotencyTable)
  bus.part(PublishMetrics)
  bus.part(QueueMembers)
  bus.part(Mirrors)
  bus.part(SseStreams)
  registerPushMetrics(bus)
  registerDeliveryMetrics(bus)
  for (const method of REMOTES) method.register(bus)
  const api = new BusApi(bus, BUS_ROUTES)
  const proxy = openProxy(bus)
  return {
    routes: { ...api.pipeline.routes, ...PROXY_ROUTES },
    http: request => (OWN_PATHS.test(request.url) ? api.serve(request) : proxy(request)),
    openMachine: log => bus.part(WorkerSupervisors).open(log, WORKER_KINDS),
    needsLogin: () => host.auth.needsLogin,
    contracts: [implement(EventBus, ({ principal, signal }) => api.accessFor(principal, signal))],
    snapshotParticipant: snapshotParticipantOf(bus),
    health: () => bus.health(),
    reset: () => bus.reset(),
    close: () => bus.close(),
  }
}
