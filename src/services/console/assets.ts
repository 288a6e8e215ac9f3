/** Serves the files of the page. `scripts/bundle-console.ts` builds, names and compresses them. */
import { type HttpRequest, type HttpResponse, pathOf } from '../../base/http/http.ts'
import { apiError } from '../api/failure.ts'
import type { ServiceHost } from '../service.ts'

const TYPES: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  svg: 'image/svg+xml',
}

const NOT_BUILT =
  "the console's files are missing because this broker runs from source or from an application bundle: " +
  'start it with the loggerhead command, or exclude the package from the bundle'

export type Assets = Pick<ServiceHost, 'readAsset'>

export async function serveAsset(request: HttpRequest, assets: Assets): Promise<HttpResponse> {
  const path = pathOf(request.url)
  if (request.method !== 'GET' && request.method !== 'HEAD')
    throw apiError(405, 'METHOD_NOT_ALLOWED', `${path} supports only GET`)
  const isPage = path === '/'
  const name = isPage ? 'index.html' : /^\/assets\/([\w-]+\.(?:js|css|svg))$/.exec(path)?.[1]
  const takesGzip = /\bgzip\b(?! *; *q=0(?:\.0*)?(?:,|$))/.test(request.header('accept-encoding') ?? '')
  const body = name && (await assets.readAsset(takesGzip ? `${name}.gz` : name))
  if (!name || !body)
    throw isPage ? apiError(503, 'NOT_BUILT', NOT_BUILT) : apiError(404, 'NOT_FOUND', 'file not found')
  const headers = {
    'content-type': TYPES[name.split('.').at(-1)!]!,
    'cache-control': isPage ? 'no-cache' : 'max-age=31536000, immutable',
    vary: 'accept-encoding',
    ...(takesGzip && { 'content-encoding': 'gzip' }),
  }
  return { status: 200, headers, body }
}
