/** Starts brokers whose schema registry listens on a free port. */
import { starterOf } from '../../test/support/harness/served-port.ts'

export type { Served as Registry } from '../../test/support/harness/served-port.ts'

export const startRegistry = starterOf('loggerhead.schemas.listeners')
