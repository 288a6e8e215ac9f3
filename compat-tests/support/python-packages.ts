/** Installs Python packages that only one suite needs, beside those of `ensurePython`. */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { ensurePython } from './python.ts'

/** Returns the arguments with which `env` runs a Python that has the packages of a requirements file. */
export async function pythonWith(requirements: string): Promise<string[]> {
  const python = await ensurePython()
  const pins = createHash('sha256').update(python).update(readFileSync(requirements)).digest('hex')
  const packages = join(cacheFolder, `python-packages-${pins.slice(0, 16)}`)
  await ensureCached(packages, partial => {
    const install = ['install', '--quiet', '--no-deps', '--target', partial, '-r', requirements]
    return runOrThrow(python, ['-m', 'pip', ...install], { timeoutMs: 300_000 })
  })
  return [`PYTHONPATH=${packages}`, python]
}
