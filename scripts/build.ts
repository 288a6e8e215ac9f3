/**
 * Builds the package into an empty `dist` folder. With `--without-types`, it has only the code, which is
 * enough for the container image.
 */
import { rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { bundle } from './bundle.ts'
import { writeDeclarations } from './declarations.ts'

const dist = fileURLToPath(new URL('../dist', import.meta.url))
rmSync(dist, { recursive: true, force: true })
if (!process.argv.includes('--without-types')) await writeDeclarations(dist)
await bundle(dist)
