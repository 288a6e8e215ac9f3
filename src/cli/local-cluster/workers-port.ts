/**
 * The one port for the health and the metrics of all workers of a machine. The supervisor asks every worker,
 * and joins their responses:
 *
 *     /health/live    200 unless a worker hangs or has failed. One that starts again counts as live
 *     /health/ready   200 if all workers are ready, so that a rollout goes on host by host
 *     /metrics        the metrics of all workers that run, each with the label `worker`
 *
 * The first worker answers all other paths, such as those of the console.
 */
import { BackgroundTasks } from '../../base/background-tasks.ts'
import { type HttpHandler, type HttpRequest, type HttpResponse, pathOf } from '../../base/http/http.ts'
import type { Logger } from '../../base/logger.ts'
import type { Subscribers } from '../../base/subscribers.ts'
import type { World } from '../../base/world.ts'
import { Certificates } from '../../certificates/certificates.ts'
import type { KeyStoreIdentity } from '../../security/key-store/key-store.ts'
import { hostNamesOf } from '../../server/cross-site.ts'
import { isMonitoringPath, openHealthPort } from '../../server/health-port.ts'
import type { OpenPort } from '../../server/port.ts'
import { jsonResponse } from '../../services/router.ts'
import type { Config } from '../../settings/load.ts'
import type { WorkerChannel, WorkerHttpResponse } from './worker-channel.ts'

/** The channel to the newest process of each worker, by `node.id`. */
type Channels = ReadonlyMap<number, Pick<WorkerChannel, 'ask' | 'forward'>>

/** Opens `loggerhead.http.port`. `onIdentity` has the certificates that the workers lend to it. */
export function openWorkersPort(
  world: World,
  config: Config,
  logger: Logger,
  { channels, onIdentity }: { channels: Channels; onIdentity: Subscribers<[KeyStoreIdentity]> },
): Promise<OpenPort> {
  const routes = workerRoutes(channels)
  // The port has a limit of its own, and this process has no other clients.
  const admit = () => () => {}
  const limiter = { admitFromReserve: admit, fitReserve: (wanted: number) => wanted, admitTo: () => admit }
  const hostNames = hostNamesOf(config, [])
  const tasks = new BackgroundTasks(world.clock, logger, error => {
    throw error
  })
  const certificates = new Certificates({ ...world, tasks, config, logger })
  onIdentity.subscribe(identity => void certificates.borrow(identity))
  return openHealthPort(
    { ...world, config, logger, limiter, certificates, hostNames, metrics: routes },
    routes,
  )
}

export function workerRoutes(channels: Channels): HttpHandler {
  return async request => {
    const path = request.method === 'GET' || request.method === 'HEAD' ? pathOf(request.url) : ''
    if (path === '/metrics') return metricsOf(channels, request)
    if (path === '/health/live' || path === '/health/ready') return healthOf(channels, request, path)
    const first = channels.values().next().value
    // A probe must fail in time if the worker hangs, and the console needs bodies and streams.
    if (!isMonitoringPath(pathOf(request.url)))
      return (await first?.forward(request)) ?? jsonResponse(503, { status: 'starting' })
    const answer = (await first?.ask(request)) ?? 'starting'
    return typeof answer === 'string' ? jsonResponse(503, { status: answer }) : responseOf(answer)
  }
}

function responseOf({ status, headers = {}, body }: WorkerHttpResponse): HttpResponse {
  return { status, headers, body }
}

function askAll(channels: Channels, request: HttpRequest) {
  return Promise.all(
    Array.from(channels, async ([id, channel]) => ({ id, answer: await channel.ask(request) })),
  )
}

async function healthOf(channels: Channels, request: HttpRequest, path: string): Promise<HttpResponse> {
  const reports = (await askAll(channels, request)).map(({ id, answer }) => {
    if (typeof answer !== 'string') return { ok: answer.status === 200, id, ...JSON.parse(answer.body) }
    return { ok: answer === 'starting' && path === '/health/live', id, status: answer }
  })
  const worst =
    reports.find(({ ok }) => !ok) ?? reports.find(({ status }) => status !== 'ready') ?? reports[0]
  const workers = reports.map(({ ok: _, ...report }) => report)
  return jsonResponse(worst?.ok ? 200 : 503, { status: worst?.status ?? 'starting', workers })
}

async function metricsOf(channels: Channels, request: HttpRequest): Promise<HttpResponse> {
  const answered = (await askAll(channels, request)).flatMap(({ id, answer }) =>
    typeof answer === 'string' ? [] : { ...answer, id },
  )
  const served = answered.filter(({ status }) => status === 200)
  // All workers check the same rights, so the refusal of one speaks for all.
  if (!served[0])
    return answered[0] ? responseOf(answered[0]) : jsonResponse(503, { error: 'the workers are starting' })
  return { ...responseOf(served[0]), body: joinMetrics(served) }
}

/** Joins texts in the format of Prometheus, in which all samples of a metric must follow its description. */
function joinMetrics(texts: readonly { id: number; body: string }[]): string {
  const metrics = new Map<string, { comments: Set<string>; samples: string[] }>()
  for (const { id, body } of texts) {
    let metric = { comments: new Set<string>(), samples: [] as string[] }
    for (const line of body.split('\n')) {
      if (line.startsWith('#')) {
        const name = line.split(' ', 3)[2]!
        metric = metrics.get(name) ?? { comments: new Set(), samples: [] }
        metrics.set(name, metric)
        metric.comments.add(line)
      } else if (line !== '') metric.samples.push(withLabel(line, `worker="${id}"`))
    }
  }
  return Array.from(
    metrics.values(),
    ({ comments, samples }) => `${[...comments, ...samples].join('\n')}\n`,
  ).join('')
}

function withLabel(sample: string, label: string): string {
  const end = sample.search(/[{ ]/)
  const rest = sample[end] === '{' ? `,${sample.slice(end + 1)}` : `}${sample.slice(end)}`
  return `${sample.slice(0, end)}{${label}${rest}`
}
