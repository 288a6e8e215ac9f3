/**
 * A schema registry with the REST API of Confluent's, and with its records in the topic `_schemas`.
 * docs/internals/schema-registry.md follows a request through its parts.
 */
import { SCHEMAS_TOPIC, SCHEMAS_TOPIC_CONFIGS } from '../../protocol/internal/topic-names.ts'
import type { ServiceDefinition } from '../service.ts'
import { settings } from './settings.ts'

export const registry = {
  name: 'registry',
  settings,
  limits: Object.keys(settings).filter(name => /\.(?:max|bytes)$/.test(name)),
  port: {
    name: 'schemas',
    title: 'the schema registry',
    setting: 'loggerhead.schemas.listeners',
    localStep: 100,
    contents: 'schemas',
    clients: 'schemas',
    unavailable: {
      contentType: 'application/vnd.schemaregistry.v1+json',
      body: '{"error_code":503,"message":"the schema registry has failed"}',
    },
  },
  sharedTopic: {
    name: SCHEMAS_TOPIC,
    configs: SCHEMAS_TOPIC_CONFIGS,
  },
  checksRecords: true,
  load: () => import('./registry.ts'),
} satisfies ServiceDefinition
