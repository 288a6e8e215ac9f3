/** Starts brokers whose event bus listens on a free port. */
import { starterOf } from '../support/served-port.ts'

export type { Served as Bus } from '../support/served-port.ts'

export const startBus = starterOf('loggerhead.events.listeners')
