/**
 * The API of etcd 3.7 for the key-value store: gRPC (`grpc/`), and the same with JSON and a plain API for
 * keys over HTTP (`http/`). The store itself belongs to the broker, and has its settings there.
 */
import { KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import type { ServiceDefinition } from '../service.ts'
import { settings } from './settings.ts'

export const etcd = {
  name: 'etcd',
  settings,
  limits: ['loggerhead.kv.connections.memory.bytes'],
  port: {
    name: 'kv',
    title: 'the key-value store',
    setting: 'loggerhead.kv.listeners',
    advertisedSetting: 'loggerhead.kv.advertised.listeners',
    registeredAs: 'etcd',
    contents: 'keys and values',
    readyField: 'store',
    clients: 'etcd clients',
    protection: 'the Kafka listeners would reject it, or authentication is enabled (docs/guides/kv.md)',
    // etcd has its probes and its metrics on both of its ports.
    servesMetrics: true,
    healthPaths: /^\/(?:health|(?:livez|readyz)(?:\/\w+)?)$/,
    heartbeatPaths: /^\/v3(?:beta)?\/lease\/keepalive$/,
  },
  // Dashboards expect the metrics of etcd from every member, also from one without clients.
  loadsWith: [KV_TOPIC],
  load: () => import('./etcd.ts'),
} satisfies ServiceDefinition
