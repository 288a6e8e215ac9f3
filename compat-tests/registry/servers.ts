/** Starts brokers whose schema registry listens on a free port. */
import { starterOf } from '../support/served-port.ts'

export type { Served as Registry } from '../support/served-port.ts'

export const startRegistry = starterOf('loggerhead.schemas.listeners')
