/**
 * Serves the files of the page, and passes the other requests to the API. This needs no running broker, so
 * the page can also say why a broker does not finish its start.
 *
 * Invariants:
 * - No response sets a cookie. Cookies ignore ports, so every other server on this machine would get them.
 * - Every response has a policy under which a browser runs only the files of our build.
 */
import { HttpError, type HttpHandler, type HttpRequest, type HttpResponse } from '../../base/http/http.ts'
import type { ApiFailure } from '../api/failure.ts'
import { jsonResponse } from '../router.ts'
import type { IdleBroker } from '../service.ts'
import { type Assets, serveAsset } from './assets.ts'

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

export async function servePage(
  request: HttpRequest,
  assets: Assets,
  api: HttpHandler,
): Promise<HttpResponse> {
  const serving = request.url.startsWith('/api/') ? api(request) : serveAsset(request, assets)
  const response = await serving.catch(error => {
    if (error instanceof HttpError) return error.response
    throw error
  })
  return { ...response, headers: { ...response.headers, ...HEADERS } }
}

/** Answers while the broker does not run. Nobody can log in, so the API tells only what health tells. */
export function serveFallback(request: HttpRequest, broker: IdleBroker): Promise<HttpResponse> {
  const { status, reason } = broker
  const failure: ApiFailure =
    status === 'starting'
      ? { error: 'BROKER_STARTING', message: reason ?? 'it is opening and checking its data directories' }
      : {
          error: 'BROKER_NOT_AVAILABLE',
          message: `the broker ${status === 'failed' ? 'has failed' : 'is shutting down'}`,
        }
  return servePage(request, broker, async () => jsonResponse(503, failure))
}
