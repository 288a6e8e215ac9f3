/** Describes the routes as an OpenAPI 3.1 document. It has schemas only for the inputs. */
import { type ConsoleCall, route } from './route.ts'

class KeptDocument {
  document: Promise<object> | undefined
}

export const openApiRoutes = {
  'GET /openapi.json': route({
    summary: 'Returns this document.',
    right: 'public',
    serve(_, call) {
      // Everybody may ask for it, so it is made only once.
      const kept = call.singleton(KeptDocument)
      kept.document ??= describe(call)
      return kept.document
    },
  }),
}

async function describe({ host, routes }: ConsoleCall): Promise<object> {
  const { openApiDocumentOf } = await import('../api/openapi.ts')
  const existing = Object.fromEntries([...routes].filter(([, { exists }]) => exists?.(host) !== false))
  return openApiDocumentOf('The API of the Loggerhead console', '.', {
    routes: existing,
    hasInputInBody: true,
  })
}
