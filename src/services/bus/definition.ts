/**
 * The event bus: topics over HTTP, streams for browsers, and webhooks. docs/internals/service-designs.md
 * outlines its design.
 */
import type { ServiceDefinition } from '../service.ts'
import { settings } from './settings.ts'
import { stateTopic } from './topics.ts'

export const eventBus = {
  name: 'bus',
  settings,
  limits: Object.keys(settings).filter(name => /\.(?:max|bytes)$/.test(name)),
  port: {
    name: 'events',
    title: 'the event bus',
    setting: 'loggerhead.events.listeners',
    originsSetting: 'loggerhead.events.allowed.origins',
    streamsSetting: 'loggerhead.events.streams.max',
    localStep: 100,
    contents: 'events',
    clients: 'events over HTTP',
  },
  state: stateTopic,
  joinsSnapshots: true,
  load: () => import('./bus.ts'),
} satisfies ServiceDefinition
