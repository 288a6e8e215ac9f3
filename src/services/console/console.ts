/**
 * Opens the console. It serves the files of the page, and `/api/v1`.
 *
 * Invariant: the console has no rights of its own. `api` checks the caller's rights before a route runs.
 */
import { nextTurn } from '../../base/clock.ts'
import type { Service, ServiceHost } from '../service.ts'
import { servePage } from './page.ts'

/** The routes with the most dependencies. Loading all code in one turn would stop the broker for 30 ms. */
const HEAVY = [() => import('./records/reading.ts'), () => import('./keys/keys.ts')]

export async function open(host: ServiceHost): Promise<Service> {
  const { ConsoleApi } = await import('./api.ts')
  for (const load of HEAVY) await nextTurn(host.clock).then<unknown>(load)
  await nextTurn(host.clock)
  const api = new ConsoleApi(host, (await import('./routes.ts')).CONSOLE_ROUTES)
  return {
    routes: api.pipeline.routes,
    http: request => servePage(request, host, () => api.serve(request)),
    close: () => api.close(),
  }
}
