/** Installs the locked dependencies. The npm scripts run this first, so they work in a fresh clone. */
import { dirname } from 'node:path'
import { installLocked } from './install-locked.ts'

if (!installLocked(dirname(import.meta.dirname), 'loggerhead: installing dependencies (once, about 10 s)'))
  process.exit(1)
