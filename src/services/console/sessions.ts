/**
 * Finds out who uses the console. A script sends its password or its OAuth token with each request. The page
 * exchanges the password for the token of a session, and never keeps the password.
 */
import * as v from 'valibot'
import { apiFailureOf } from '../api/failure.ts'
import type { Caller, HostAuth, ServiceHost } from '../service.ts'
import { type ConsoleCall, route } from './route.ts'

const SESSION_MS = 8 * 3_600_000

/** Returns the caller. Throws an `HttpError` with status 401, 403 or 429. */
export function authenticateConsole(request: ConsoleCall['request'], auth: HostAuth): Promise<Caller> {
  return auth.sessions.authenticate(request, SESSION_MS)
}

export const sessionRoutes = {
  'GET /login': route({
    summary: 'Returns the login methods available to the caller.',
    right: 'public',
    serve: (_, { host, request }) => host.auth.sessions.methodsFor(request.clientHost),
  }),

  'POST /login': route({
    summary: 'Exchanges a username and password for a bearer token that all brokers accept for eight hours.',
    input: v.strictObject({ user: v.pipe(v.string(), v.nonEmpty()), password: v.string() }),
    right: 'public',
    isSafe: true,
    bodyBytesMax: 4 << 10,
    async serve(login, { host, request }) {
      const { clientHost } = request
      const token = await host.auth.sessions.open(login, request)
      const fields = { event: 'login', service: 'console', user: login.user, client: clientHost }
      host.logger.limited(
        `console-login ${clientHost} ${login.user}`,
        fields,
        'a user logged in to the console',
        'info',
      )
      return { token }
    },
  }),

  'POST /logout': route({
    summary: "Revokes the bearer token of the caller's session, on all brokers.",
    right: 'filtered',
    isSafe: true,
    serve: (_, { host, request }) => host.auth.sessions.close(request),
  }),

  'GET /session': route({
    summary: 'Describes the caller, this broker, and the available routes and services.',
    right: 'filtered',
    serve: (_, { host, principal, pipeline }) => ({
      user: principal.user,
      clusterId: host.membership.clusterId,
      nodeId: host.membership.nodeId,
      isReadOnly: host.auth.isHttpPortReadOnly,
      routes: Object.keys(pipeline.existingRoutes),
      services: host
        .servicePorts()
        .map(port => ({ ...port, obstacle: obstacleTo(port.name, principal, host) })),
    }),
  }),
}

/** Returns why a caller may not see the data of a service, with the remedy, or undefined if they may. */
function obstacleTo(port: string, caller: Caller, host: ServiceHost): string | undefined {
  try {
    host.auth.requireReach(port, caller)
    return undefined
  } catch (error) {
    return apiFailureOf(error, host).message
  }
}
