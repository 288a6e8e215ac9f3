/**
 * A schema registry with the REST API of Confluent's, and with its records in the topic `_schemas`.
 * docs/internals/service-designs.md outlines its design.
 */
import type { ServiceDefinition } from '../service.ts'
import { settings } from './settings.ts'
import { schemasTopic } from './topics.ts'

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
  state: schemasTopic,
  checksRecords: true,
  load: () => import('./registry.ts'),
} satisfies ServiceDefinition
