/**
 * Provides a Python in which the Python clients are installed. pip installs the packages in requirements.txt
 * into a virtual environment in the user's cache folder. A new environment is created only if
 * requirements.txt or the version of Python has changed.
 */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'

const folder = fileURLToPath(new URL('../python', import.meta.url))
const requirements = join(folder, 'requirements.txt')

const probe =
  'import sys, venv, ensurepip; assert sys.version_info >= (3, 15), sys.version; print(sys.version)'
const { status, stdout } = spawnSync('python3', ['-c', probe], { encoding: 'utf8' })

/** Reason why the Python clients cannot run on this machine. Undefined if they can run. */
export const pythonMissing =
  status === 0 ? undefined : 'python3 is missing, older than 3.15, or without venv and ensurepip'

/** Creates the virtual environment if necessary, and returns the path of its Python. */
export async function ensurePython(): Promise<string> {
  const pins = createHash('sha256').update(stdout).update(readFileSync(requirements)).digest('hex')
  const environment = join(cacheFolder, `python-${pins.slice(0, 16)}`)
  await ensureCached(environment, async partial => {
    const timeoutMs = 300_000
    const install = ['install', '--quiet', '--no-deps', '--disable-pip-version-check', '-r', requirements]
    await runOrThrow('python3', ['-m', 'venv', partial], { timeoutMs })
    await runOrThrow(join(partial, 'bin', 'python'), ['-m', 'pip', ...install], { timeoutMs })
  })
  return join(environment, 'bin', 'python')
}

export const pythonProgram = (name: string): string => join(folder, name)
