/**
 * The list of all services. Settings, documentation, ports, internal topics and `reset()` follow from it.
 */
import { webConsole } from './console/definition.ts'
import { etcd } from './etcd/definition.ts'
import { registry } from './registry/definition.ts'
import type { ServiceDefinition } from './service.ts'

export const SERVICES = [etcd, registry, webConsole] as const satisfies readonly ServiceDefinition[]
