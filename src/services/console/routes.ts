/** The list of all routes under `/api/v1`. The page imports its type. */
import { chartRoutes } from './admin/charts.ts'
import { configRoutes } from './admin/configs.ts'
import { groupRoutes } from './admin/groups.ts'
import { overviewRoutes } from './admin/overview.ts'
import { resetRoutes } from './admin/resets.ts'
import { topicRoutes } from './admin/topics.ts'
import { bucketRoutes } from './buckets.ts'
import { exportRoutes } from './exports.ts'
import { faultRoutes } from './faults/faults.ts'
import { keyRoutes } from './keys/keys.ts'
import { kvRoutes } from './keys/kv-routes.ts'
import { liveRoutes } from './live.ts'
import { accessRoutes } from './operations/access.ts'
import { clientRoutes } from './operations/clients.ts'
import { clusterRoutes } from './operations/cluster.ts'
import { refusalRoutes } from './operations/refusals.ts'
import { readingRoutes } from './records/reading.ts'
import { sendingRoutes } from './records/sending.ts'
import { raftRoutes } from './replicas/raft.ts'
import { storageRoutes } from './replicas/storage.ts'
import { route } from './route.ts'
import { consoleSchemaRoutes } from './schemas.ts'
import { sessionRoutes } from './sessions.ts'
import { consoleSubscriptionRoutes } from './subscriptions.ts'
import { rebalanceRoutes } from './why/rebalances.ts'
import { recordTraceRoutes } from './why/record.ts'

export const CONSOLE_ROUTES = {
  ...overviewRoutes,
  ...topicRoutes,
  ...groupRoutes,
  ...chartRoutes,
  ...resetRoutes,
  ...configRoutes,
  ...bucketRoutes,
  ...exportRoutes,
  ...keyRoutes,
  ...accessRoutes,
  ...clientRoutes,
  ...clusterRoutes,
  ...refusalRoutes,
  ...faultRoutes,
  ...liveRoutes,
  'GET /openapi.json': route({
    summary: 'Returns this document.',
    right: 'public',
    serve: (_, { pipeline }) => pipeline.describe('Loggerhead console API', '.'),
  }),
  ...rebalanceRoutes,
  ...recordTraceRoutes,
  ...raftRoutes,
  ...readingRoutes,
  ...sendingRoutes,
  ...storageRoutes,
  ...consoleSchemaRoutes,
  ...sessionRoutes,
  ...kvRoutes,
  ...consoleSubscriptionRoutes,
}
