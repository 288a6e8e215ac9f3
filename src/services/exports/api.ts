/**
 * Serves the operators of one kind of exports: with a JSON API, in the console, and with metrics. The API is
 * on `loggerhead.http.port`, which keeps other web sites away.
 */
import { canonicalIp, isLoopbackIp } from '../../base/ip-address.ts'
import { type BlobLogs, type BlobMachine, CommandError } from '../../blob-log/blob-log.ts'
import { apiError } from '../api/failure.ts'
import { RoutePipeline } from '../api/pipeline.ts'
import { implement } from '../contract.ts'
import { jsonResponse } from '../router.ts'
import type { Service, ServiceHost } from '../service.ts'
import { Exports } from './contract.ts'
import { ExportAdmin, type ExportContext, type ExportKind } from './export-admin.ts'
import { exportRoutesOf } from './routes.ts'

export function serveAdminApi<Machine extends BlobMachine>(
  host: ServiceHost,
  kind: ExportKind<Machine>,
  logs: BlobLogs<Machine>,
): Required<Pick<Service, 'routes' | 'http' | 'contracts'>> {
  const context = { host, kind, logs } as ExportContext
  const label = kind.noun.replace(' ', '_')
  const sizes = (field: 'logBytes' | 'liveBytes') => () =>
    Array.from(context.logs.usages(), usage => ({ labels: { [label]: usage.name }, value: usage[field] }))
  const family = `loggerhead_${kind.service}`
  const log = `Size of the log of a ${kind.noun} on this broker.`
  host.metrics.gauge(`${family}_log_bytes`, log, sizes('logBytes'))
  const live = `Size of the live records of a ${kind.noun}. The rest of its log is garbage.`
  host.metrics.gauge(`${family}_live_bytes`, live, sizes('liveBytes'))
  const pipeline = new RoutePipeline(host, {
    routes: exportRoutesOf(context),
    port: 'http',
    async authenticate(request, auth) {
      const caller = await auth.authenticate(request, 'http')
      // Without logins, the address of the export's own port may be its only protection.
      if (caller.proof === 'none' && !isLoopbackIp(canonicalIp(caller.host) ?? ''))
        auth.requireReach(kind.service, caller)
      return caller
    },
    async respond({ route, input, call, body }) {
      const admin = new ExportAdmin(context, call.principal, call.request)
      return jsonResponse(200, await route.serve(input, { ...call, admin }, body).catch(rethrowAsHttpError))
    },
  })
  return {
    contracts: [
      implement(Exports[kind.service], caller => new ExportAdmin(context, caller.principal, caller.request)),
    ],
    routes: pipeline.routes,
    http: request => pipeline.serve(request),
  }
}

function rethrowAsHttpError(error: unknown): never {
  if (!(error instanceof CommandError)) throw error
  const status = error.code.startsWith('NoSuch') ? 404 : error.code === 'Invalid' ? 400 : 409
  throw apiError(status, error.code, error.message)
}
