/** Starts brokers whose event bus listens on a free port. */
import { starterOf } from '../../test/support/harness/served-port.ts'

export type { Served as Bus } from '../../test/support/harness/served-port.ts'

export const startBus = starterOf('loggerhead.events.listeners')
