/**
 * Shows the connections of Kafka clients. Those of the broker's own services, such as the console, are left
 * out. Rates are computed here, from the counters at an earlier look, so they cost nothing until then.
 */
import { errorName, truncateName } from '../../protocol/errors.ts'
import { SERVICE_LISTENER } from '../../settings/listeners.ts'
import type { ConnectionSummary } from '../connections/client-connection.ts'
import type { ConnectionUsage } from '../requests/connection-usage.ts'
import type { ViewContext } from './introspection-view.ts'

const ROWS_MAX = 100
/** Over a shorter time, a rate would mostly show whether a request happened to fall into it. */
const WINDOW_MS_MIN = 1_500

export type ClientOrder = 'requests' | 'in' | 'out' | 'opened' | 'trouble'
type Counters = Pick<ConnectionUsage, 'requests' | 'bytesIn' | 'bytesOut'>

const NOTHING: Counters = { requests: 0, bytesIn: 0, bytesOut: 0 }
const samples = new WeakMap<ConnectionUsage, { at: number; counters: Counters; rates: Counters }>()

interface Question {
  readonly filter: string
  readonly order: ClientOrder
  readonly isAscending: boolean
}

/** Returns the totals of all open connections, and the first that match a filter. `rank` is their order. */
export async function clients({ context, server }: ViewContext, { filter, order, isAscending }: Question) {
  const wanted = filter.toLowerCase()
  const totals = { ...NOTHING, connections: 0, throttled: 0 }
  const found: { one: ConnectionSummary; rates: Counters; rank: number }[] = []
  const open = [...server.connections]
  const closed = server.failedConnections.newestFirst()
  for (const [index, entry] of [...open, ...closed].entries()) {
    if (index % 256 === 255) await context.backgroundWork.pause()
    if (entry.listenerName === SERVICE_LISTENER) continue
    const one = 'summarize' in entry ? entry.summarize() : entry
    const rates = one.isClosed ? NOTHING : ratesOf(one.usage, context.clock.wall())
    totals.connections += Number(!one.isClosed)
    totals.throttled += Number(one.isMuted)
    totals.requests += rates.requests
    totals.bytesIn += rates.bytesIn
    totals.bytesOut += rates.bytesOut
    if (wanted === '' || textOf(one).toLowerCase().includes(wanted))
      found.push({ one, rates, rank: measureOf(one, rates, order) * (isAscending ? 1 : -1) })
  }
  const rows = found.sort((a, b) => a.rank - b.rank).slice(0, ROWS_MAX)
  return {
    since: server.failedConnections.since,
    totals,
    total: found.length,
    rows: rows.map(({ one, rates, rank }) => ({ ...rowOf(one), rates, rank })),
  }
}

/** Returns the rates per second since the last look, or else since the connection was opened. */
function ratesOf(usage: ConnectionUsage, now: number): Counters {
  const last = samples.get(usage)
  if (last && Math.abs(now - last.at) < WINDOW_MS_MIN) return last.rates
  const { requests, bytesIn, bytesOut } = usage
  const before = last?.counters ?? NOTHING
  const seconds = Math.max(WINDOW_MS_MIN, now - (last?.at ?? usage.openedAt)) / 1_000
  const rates = {
    requests: (requests - before.requests) / seconds,
    bytesIn: (bytesIn - before.bytesIn) / seconds,
    bytesOut: (bytesOut - before.bytesOut) / seconds,
  }
  samples.set(usage, { at: now, counters: { requests, bytesIn, bytesOut }, rates })
  return rates
}

function measureOf({ usage, mutedMs }: ConnectionSummary, rates: Counters, order: ClientOrder): number {
  if (order === 'opened') return usage.openedAt
  if (order === 'trouble') return usage.errors[0]?.at ?? mutedMs
  return order === 'requests' ? rates.requests : order === 'in' ? rates.bytesIn : rates.bytesOut
}

function textOf({ usage, user, clientHost, software }: ConnectionSummary): string {
  const errors = usage.errors.map(({ errorCode }) => errorName(errorCode))
  return `${usage.clientId ?? ''} ${user} ${clientHost} ${software.name} ${software.version} ${errors}`
}

function rowOf({ usage, user, clientHost, ...rest }: ConnectionSummary) {
  return {
    ...rest,
    clientId: usage.clientId ?? '',
    user: truncateName(user),
    clientHost: clientHost.slice(1),
    openedAt: usage.openedAt,
    errors: usage.errors.map(({ errorCode, ...sent }) => ({
      ...sent,
      error: errorName(errorCode) ?? 'UNKNOWN',
    })),
  }
}
