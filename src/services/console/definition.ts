/**
 * The console: a page in the browser, and the API that it uses, on the port for health and metrics.
 * docs/internals/service-designs.md outlines its design.
 */
import type { ServiceDefinition } from '../service.ts'

export const webConsole = {
  name: 'console',
  settings: {},
  httpPaths: /^\/(?:$|assets\/|api\/)/,
  serveFallback: async (request, broker) => (await import('./page.ts')).serveFallback(request, broker),
  load: () => import('./console.ts'),
} satisfies ServiceDefinition
