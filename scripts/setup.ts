/** Installs the locked dependencies. Every npm script runs this first, so a fresh clone needs nothing else. */
import { dirname } from 'node:path'
import { installLocked } from './install-locked.ts'

if (!installLocked(dirname(import.meta.dirname), 'loggerhead: installing dependencies (once, about 10 s)'))
  process.exit(1)
