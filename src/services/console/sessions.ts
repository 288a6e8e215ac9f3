/** Finds out who uses the console. */
import * as v from 'valibot'
import type { Principal } from '../../security/authorizer.ts'
import { type Call, type Host, route } from './route.ts'

/** Returns the caller. Throws an `HttpError` with status 401, 403 or 429. */
export function authenticate(request: Call['request'], host: Host): Promise<Principal> {
  return host.authenticate(request)
}

export const sessionRoutes = {
  'GET /session': route({
    summary: 'Returns the caller, this broker, and the routes that it has.',
    input: v.strictObject({}),
    right: 'filtered',
    serve: (_, { host, principal, routes }) => ({
      user: principal.user,
      clusterId: host.membership.clusterId,
      nodeId: host.membership.nodeId,
      isReadOnly: host.settings.value('loggerhead.console.mode') === 'read-only',
      routes: [...routes].filter(([, { exists }]) => exists?.(host) !== false).map(([name]) => name),
    }),
  }),
}
