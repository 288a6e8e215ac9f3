/**
 * Opens the console. It serves the files of the page, and `/api/v1`.
 *
 * Invariants:
 * - The console has no rights of its own. `api` checks the caller's rights before a route runs.
 * - It sets no cookie. Cookies ignore ports, so every other server on this machine would get them.
 * - Every response has a policy under which a browser runs only the files of our build.
 */
import { HttpError } from '../../base/http.ts'
import type { Service } from '../service.ts'
import { Api } from './api.ts'
import { serveAsset } from './assets.ts'
import type { Host } from './route.ts'
import { ROUTES } from './routes.ts'

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
]
const HEADERS = {
  'content-security-policy': POLICY.join('; '),
  'cross-origin-opener-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
}

export function open(host: Host): Service {
  const api = new Api(host, ROUTES)
  return {
    async http(request) {
      const serving = request.url.startsWith('/api/') ? api.serve(request) : serveAsset(request, host)
      const response = await serving.catch(error => {
        if (error instanceof HttpError) return error.response
        throw error
      })
      return { ...response, headers: { ...response.headers, ...HEADERS } }
    },
    close: () => api.close(),
  }
}
