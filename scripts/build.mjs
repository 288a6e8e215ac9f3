/**
 * Builds the package into an empty `dist` folder. tsc checks the types and writes the type declarations.
 * bundle.mjs joins the code into a few files.
 */
import { spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const dist = join(root, 'dist')
rmSync(dist, { recursive: true, force: true })
const tsc = join(root, 'node_modules', 'typescript', 'bin', 'tsc')
const succeeds = (...args) => spawnSync(process.execPath, args, { cwd: root, stdio: 'inherit' }).status === 0
process.exitCode = succeeds(tsc, '-p', 'tsconfig.build.json') && succeeds('scripts/bundle.mjs', dist) ? 0 : 1
