/**
 * Opens the registry, and connects its parts:
 *
 *     http/ ─────────┐                 ┌─► state/    what the records amount to, and the decisions
 *                    ├─► log/store ────┤
 *     record-check ──┘                 └─► SharedLog of `_schemas`
 *
 *     analyzer ─► threads with `src/schemas`, for all work on the texts of schemas
 */

import { clockValue } from '../../base/counter-jump.ts'
import type { HealthCheck } from '../../base/health-check.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { implement } from '../contract.ts'
import type { Service, ServiceHost } from '../service.ts'
import { localRequestOf, RegistryAccess } from './access.ts'
import { ThreadedAnalyzer } from './analyzer.ts'
import { SchemaRegistry, UncheckedRegistry } from './contract.ts'
import { callRoute, REGISTRY_ROUTES, registryApi, registryErrorOf } from './http/api.ts'
import { BodyLimiter } from './http/body-limiter.ts'
import { RegistryRights } from './http/rights.ts'
import { SchemaStore } from './log/store.ts'
import { RecordCheck } from './record-check.ts'
import type { settings } from './settings.ts'
import {
  FIXED_LIMITS,
  findLimitSetting,
  REGISTRY_LIMITS,
  type RegistryError,
  type RegistryLimits,
} from './state/errors.ts'
import { findByTag, resolveStored } from './state/queries.ts'
import { schemasTopic } from './topics.ts'

/** Ids that are further ahead of the clock come from an import, and waiting does not help. */
const LEAD_SECONDS_MAX = 7 * 86_400

export async function open(host: ServiceHost<typeof settings>): Promise<Service> {
  const { clock, logger, openThread } = host
  const set = Object.entries(REGISTRY_LIMITS).map(([name, setting]) => [name, host.settings.value(setting)])
  const limits: RegistryLimits = { ...FIXED_LIMITS, ...Object.fromEntries(set) }
  const analyzer = new ThreadedAnalyzer({ limits, clock, openThread })
  const store = new SchemaStore({
    log: await host.open(schemasTopic),
    leaders: host.leaders,
    clock,
    tasks: host.tasks,
    logger,
    pastTopics: host.testing.pastTopics,
    limits,
    defaultLevel: host.settings.value('loggerhead.schemas.compatibility'),
    analyzerUntil: (deadlineMs, signal) => analyzer.until(deadlineMs, signal),
  })
  await store.start()
  const turns = new SchedulingGroup(host.clock, 'foreground')
  const hasAcls = host.settings.value('authorizer.class.name') !== ''
  const recordCheck = new RecordCheck(store, analyzer, turns, logger, hasAcls)
  const responses = new Map<number, number>([[200, 0]])
  registerMetrics(host, store, recordCheck, responses)
  const parts = {
    store,
    texts: analyzer,
    turns: host.backgroundWork,
    bodies: new BodyLimiter(clock),
    clusterId: () => host.membership.clusterId,
  }
  const onError = ({ limit }: RegistryError) => {
    const setting = limit && findLimitSetting(limit)
    if (setting) host.recordLimitHit(setting)
  }
  return {
    http: registryApi(host.auth, parts, (status, error) => {
      responses.set(status, (responses.get(status) ?? 0) + 1)
      if (error) onError(error)
    }),
    contracts: [
      implement(SchemaRegistry, ({ principal, signal }) => {
        const rights = new RegistryRights(host.auth, principal)
        return new RegistryAccess({ clock, parts, analyzer, rights, signal, onError })
      }),
      implement(UncheckedRegistry, () => ({
        request: <Result>(method: string, url: string, body?: object) =>
          callRoute(
            localRequestOf(method, url, body, new AbortController().signal),
            RegistryRights.all(host.auth),
            parts,
          ).catch(error => Promise.reject(registryErrorOf(error))) as Promise<Result>,
        findSchema: (id, subject) =>
          store.read(view => {
            const schema = findByTag(view.state, id, subject)?.schema
            return schema && analyzer.sourceOf(resolveStored(view, schema))
          }),
        prepareReset: () => store.prepareReset(),
      })),
    ],
    routes: REGISTRY_ROUTES,
    needsLogin: () => host.auth.needsLogin,
    checkRecords: (rules, records, count) => recordCheck.check(rules, records, count),
    async reset() {
      // Otherwise this broker would find the old ids until it hears of the deletion.
      if (store.state.end > 0) await store.sync()
    },
    health: () => [...healthOf(store), ...healthOfIds(store, clock.wall())],
    close() {
      store.close()
      analyzer.close()
    },
  }
}

/** All brokers have the same problem. If they were not ready, no client could reach them to remove it. */
function healthOf({ obstacle, state: { skipped } }: SchemaStore): HealthCheck[] {
  if (!obstacle && skipped.size === 0) return []
  const reason = obstacle
    ? `is rejecting writes: ${obstacle}`
    : `_schemas has skipped records, at offset ${[...skipped.values()].join(', ')}: produce a valid ` +
      'record or a tombstone with each key'
  return [{ name: 'schemas', ok: true, reason }]
}

/** A jump goes to the clock, so it repeats the lost ids that were ahead of it. */
function healthOfIds({ state }: SchemaStore, wallMs: number): HealthCheck[] {
  const lead = Math.max(0, ...state.highestIds.values()) - clockValue(wallMs, 1)
  if (lead <= 0 || lead > LEAD_SECONDS_MAX) return []
  const reason = `ids are ahead of the clock: a restore or a deletion of _schemas in the next ${lead} s could reuse some`
  return [{ name: 'schema ids', ok: true, reason }]
}

function registerMetrics(
  { metrics }: Pick<ServiceHost, 'metrics'>,
  store: SchemaStore,
  recordCheck: RecordCheck,
  responses: ReadonlyMap<number, number>,
): void {
  metrics.gauge(
    'loggerhead_schemas_subjects',
    'Subjects in the schema registry, including soft-deleted ones.',
    () => store.state.subjects.size,
  )
  metrics.gauge(
    'loggerhead_schemas_versions',
    'Versions in the schema registry, excluding deleted ones.',
    () => store.state.countLive(),
  )
  metrics.gauge(
    'loggerhead_schemas_bytes',
    'Size of the schema registry, as counted against loggerhead.schemas.quota.bytes.',
    () => store.state.bytes,
  )
  metrics.gauge(
    'loggerhead_schemas_writable',
    '1 if the registry accepts writes, or 0 if the settings or a record of _schemas prevent them.',
    () => (store.obstacle ? 0 : 1),
  )
  metrics.counter(
    'loggerhead_schemas_requests_total',
    'Schema registry requests served by this broker, by HTTP status.',
    () => Array.from(responses, ([status, value]) => ({ labels: { status: String(status) }, value })),
  )
  metrics.counter(
    'loggerhead_schemas_refused_batches_total',
    'Batches rejected because a record had no registered schema or did not conform to it.',
    () => recordCheck.refusals,
  )
}
