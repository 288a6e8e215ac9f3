/** The list of all routes under `/api/v1`. The page imports its type. */
import { liveRoutes } from './live.ts'
import { openApiRoutes } from './openapi.ts'
import { sessionRoutes } from './sessions.ts'

export const ROUTES = {
  ...liveRoutes,
  ...openApiRoutes,
  ...sessionRoutes,
}
