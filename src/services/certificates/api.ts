/**
 * Serves `GET /certificates`, and `POST /certificates/renew`, `rotate` and `switch`. Each returns this
 * broker's certificates. The API is on `loggerhead.http.port`, which keeps other web sites away.
 */
import { type HttpRequest, pathOf } from '../../base/http/http.ts'
import { Operation } from '../../security/acl.ts'
import { refusal, responseToFailure } from '../api/failure.ts'
import { onCluster, requireRights } from '../api/rights.ts'
import { json } from '../router.ts'
import type { Service, ServiceHost } from '../service.ts'

export function open(host: ServiceHost): Service {
  return { http: request => respond(host, request).catch(error => responseToFailure(error, host)) }
}

async function respond(host: ServiceHost, request: HttpRequest) {
  const route = `${request.method} ${pathOf(request.url)}`
  const command = (['renew', 'rotate', 'switch'] as const).find(one => route === `POST /certificates/${one}`)
  if (!command && route !== 'GET /certificates') throw refusal(404, 'NOT_FOUND', `there is no route ${route}`)
  const principal = await host.authenticate(request, 'http')
  requireRights([onCluster(command ? Operation.ALTER : Operation.DESCRIBE)], { host, principal })
  if (command) {
    const fields = { event: 'certificate-command', command, user: principal.user, client: principal.host }
    host.logger.info(fields, `a user asks to ${command} certificates`)
    await host.changeCertificates(command)
  }
  const answer = await host.insight.ask(host.membership.nodeId, 'certificates', undefined)
  if (answer.silence) throw refusal(500, 'UNKNOWN_SERVER_ERROR', answer.message)
  return json(200, answer.value)
}
