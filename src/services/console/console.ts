/**
 * Opens the console. It serves the files of the page, and `/api/v1`.
 *
 * Invariant: the console has no rights of its own. `api` checks the caller's rights before a route runs.
 */
import type { Service } from '../service.ts'
import { Api } from './api.ts'
import { servePage } from './page.ts'
import type { Host } from './route.ts'
import { ROUTES } from './routes.ts'

export function open(host: Host): Service {
  const api = new Api(host, ROUTES)
  return {
    http: request => servePage(request, host, () => api.serve(request)),
    close: () => api.close(),
  }
}
