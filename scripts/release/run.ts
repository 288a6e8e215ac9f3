/**
 * Checks and builds what a publisher needs, in the folder `.release`. It publishes nothing.
 *
 *     npm run release              all parts
 *     npm run release -- package   only the parts that are named
 *
 * A part that fails does not stop the others, so one run shows all that is left to do. The last line of the
 * output is `N passed, N failed`. docs/internals/releasing.md has the steps before and after.
 */
import { mkdirSync, rmSync } from 'node:fs'
import { checkCommit } from './commit.ts'
import { buildImage } from './image.ts'
import { writeNotes } from './notes.ts'
import { buildPackage } from './package.ts'
import { folder } from './release.ts'

/** Each part returns a line about its result, or throws. */
const parts: Record<string, () => string | Promise<string>> = {
  commit: checkCommit,
  notes: writeNotes,
  package: buildPackage,
  image: buildImage,
}

const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(parts)
if (!chosen.every(name => Object.hasOwn(parts, name))) {
  console.error(`usage: npm run release -- [PART…]\nThe parts are: ${Object.keys(parts).join(', ')}`)
  process.exit(2)
}

// A file of an earlier run must not pass for a result of this one.
rmSync(folder, { recursive: true, force: true })
mkdirSync(folder)

let failed = 0
for (const name of chosen) {
  try {
    console.log(`ok      ${name}: ${await parts[name]!()}`)
  } catch (error) {
    console.log(`FAILED  ${name}: ${(error as Error).message.replaceAll('\n', '\n        ')}`)
    failed++
  }
}
console.log(`Nothing was published.\n${chosen.length - failed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
