/**
 * Serves the operators of one kind of exports: with a JSON API, in the console, and with metrics. The API is
 * on `loggerhead.http.port`, which keeps other web sites away. docs/reference/cli.md lists its routes.
 */
import { type HttpRequest, type HttpResponse, pathOf, queryOf } from '../../base/http/http.ts'
import { type BlobMachine, Refusal } from '../../blob-log/blob-log.ts'
import { refusal, responseToFailure } from '../api/failure.ts'
import { readJson } from '../api/input.ts'
import { onCluster } from '../api/rights.ts'
import { json, routeFinder } from '../router.ts'
import type { Service, ServiceHost } from '../service.ts'
import { ExportAdmin, type ExportContext, type ExportKind } from './export-admin.ts'

/** The exports in one response. Each costs two calls to its leader. */
const PAGE_ROWS = 100

interface Call {
  readonly name: string
  readonly change: string
  readonly query: URLSearchParams
  body(): Promise<unknown>
  diskBytes(): Promise<number | undefined>
}

const findRoute = routeFinder<(admin: ExportAdmin, call: Call) => Promise<object>>({
  async 'GET /:kind'(admin, { query, diskBytes }) {
    const names = (await admin.names()).filter(name => name > (query.get('after') ?? ''))
    const rows = await Promise.all(names.slice(0, PAGE_ROWS).map(name => admin.summarize(name)))
    return { rows, isTruncated: names.length > PAGE_ROWS, diskBytes: await diskBytes() }
  },
  'PUT /:kind/:name': async (admin, { name, body }) => admin.create(name, await body()),
  'GET /:kind/:name': (admin, { name }) => admin.describe(name),
  'DELETE /:kind/:name': (admin, { name, query }) => admin.delete(name, query.get('force') === 'true'),
  'POST /:kind/:name/:change': async (admin, { name, change, body }) =>
    admin.change(name, change, await body()),
})

export async function serveAdminApi<Machine extends BlobMachine>(
  host: ServiceHost,
  kind: ExportKind<Machine>,
): Promise<Required<Pick<Service, 'http' | 'exportsFor'>>> {
  const context = { host, kind, logs: await host.blobLogs() } as ExportContext
  const label = kind.noun.replace(' ', '_')
  const sizes = (field: 'logBytes' | 'liveBytes') => () =>
    Array.from(context.logs.usages(), usage => ({ labels: { [label]: usage.name }, value: usage[field] }))
  const family = `loggerhead_${kind.service}`
  const log = `Size of the log of a ${kind.noun} on this broker.`
  host.metrics.gauge(`${family}_log_bytes`, log, sizes('logBytes'))
  const live = `Size of the records of a ${kind.noun} that are still needed. The rest of its log is garbage.`
  host.metrics.gauge(`${family}_live_bytes`, live, sizes('liveBytes'))
  return {
    exportsFor: (principal, request) => new ExportAdmin(context, principal, request),
    http: request =>
      respond(context, request).catch(error => {
        if (request.signal.aborted) throw error
        if (!(error instanceof Refusal)) return responseToFailure(error, host)
        const status = error.code.startsWith('NoSuch') ? 404 : error.code === 'Invalid' ? 400 : 409
        return json(status, { error: error.code, message: error.message })
      }),
  }
}

async function respond(context: ExportContext, request: HttpRequest): Promise<HttpResponse> {
  const { host } = context
  const path = pathOf(request.url)
  const found = findRoute(request.method, path.split('/'))
  if (!('handler' in found)) throw refusal(404, 'NOT_FOUND', `there is no route ${request.method} ${path}`)
  const principal = await host.authenticate(request, 'http')
  const output = await found.handler(new ExportAdmin(context, principal, request), {
    name: found.parameters.name!,
    change: found.parameters.change!,
    query: queryOf(request.url),
    body: () => readJson(request, host.turnBudget),
    async diskBytes() {
      if (!host.allows(principal, onCluster())) return undefined
      const answer = await host.insight.ask(host.membership.nodeId, 'summary', {})
      if (answer.silence) return undefined
      return answer.value.disks.reduce((sum, { totalBytes }) => sum + totalBytes, 0) || undefined
    },
  })
  return json(200, output)
}
