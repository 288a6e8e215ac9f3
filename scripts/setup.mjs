/**
 * Installs the locked dependencies. Every npm script runs this first, so a fresh clone needs no other
 * preparation.
 */
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { installLocked } from './install-locked.mjs'

const root = dirname(dirname(fileURLToPath(import.meta.url)))

if (!installLocked(root, 'loggerhead: installing dependencies (once, about 20 s)')) {
  console.error('loggerhead: nothing was started')
  process.exit(1)
}
