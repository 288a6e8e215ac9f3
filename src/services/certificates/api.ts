/**
 * Serves the requests of `loggerhead certificate`. Each returns this broker's certificates. The API is on
 * `loggerhead.http.port`, which keeps other web sites away.
 */
import * as v from 'valibot'
import { AclOperation } from '../../security/acl.ts'
import { apiError } from '../api/failure.ts'
import { RoutePipeline } from '../api/pipeline.ts'
import { onCluster } from '../api/rights.ts'
import { type ApiCall, type ApiRoute, routeBuilder } from '../api/route.ts'
import { jsonResponse, type Routes } from '../router.ts'
import type { Service, ServiceHost } from '../service.ts'

const route = routeBuilder<ApiCall>()

const ROUTES: Routes<ApiRoute<ApiCall, Promise<object>>> = {
  'GET /certificates': route({
    summary: "Describes this broker's certificates.",
    right: () => [onCluster()],
    serve: (_, { host }) => describeCertificates(host),
  }),
  'POST /certificates/:command': route({
    summary: "Renews this broker's certificates, or advances the rotation of the cluster's CA.",
    input: v.strictObject({ command: v.picklist(['renew', 'rotate', 'switch']) }),
    right: () => [onCluster(AclOperation.ALTER)],
    async serve({ command }, { host, principal }) {
      const fields = { event: 'certificate-command', command, user: principal.user, client: principal.host }
      host.logger.info(fields, `a user requested to ${command} certificates`)
      await host.unchecked.changeCertificates(command)
      return describeCertificates(host)
    },
  }),
}

export function open(host: ServiceHost): Service {
  const pipeline = new RoutePipeline(host, {
    routes: ROUTES,
    port: 'http',
    respond: async ({ route, input, call, body }) => jsonResponse(200, await route.serve(input, call, body)),
  })
  return { routes: pipeline.routes, http: request => pipeline.serve(request) }
}

async function describeCertificates({ unchecked, membership }: ServiceHost): Promise<object> {
  const answer = await unchecked.introspection.ask(membership.nodeId, 'certificates', undefined)
  if (answer.silence) throw apiError(500, 'UNKNOWN_SERVER_ERROR', answer.message)
  return answer.value
}
