/**
 * The list of all services. Settings, documentation, ports, internal topics and `reset()` follow from it.
 */
import { eventBus } from './bus/definition.ts'
import { certificates } from './certificates/definition.ts'
import { webConsole } from './console/definition.ts'
import { etcd } from './etcd/definition.ts'
import { files } from './files/definition.ts'
import { objectStore } from './objects/definition.ts'
import { registry } from './registry/definition.ts'
import type { ServiceDefinition } from './service.ts'
import { volumes } from './volumes/definition.ts'

export const SERVICES = [
  etcd,
  registry,
  eventBus,
  webConsole,
  objectStore,
  volumes,
  files,
  certificates,
] as const satisfies readonly ServiceDefinition[]
