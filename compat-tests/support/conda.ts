/** Installs programs that the tests need from conda-forge, into the cache folder. */
import { spawnSync } from 'node:child_process'
import { delimiter, join } from 'node:path'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'

/**
 * Puts a program on the PATH, unless it is there. It comes from a package of conda-forge, which is given as
 * `name=version`. Returns the reason if this machine cannot install it.
 */
export async function installProgram(program: string, condaPackage: string): Promise<string | undefined> {
  if (!spawnSync(program, ['--help']).error) return undefined
  const folder = join(cacheFolder, condaPackage.replace('=', '-'))
  const create = (partial: string) =>
    runOrThrow('micromamba', ['create', '-y', '-q', '-p', partial, '-c', 'conda-forge', condaPackage], {
      timeoutMs: 600_000,
    })
  try {
    await ensureCached(folder, create)
  } catch (error) {
    return `${program} is not on the PATH, and micromamba could not install ${condaPackage}: ${error}`
  }
  process.env.PATH = `${process.env.PATH}${delimiter}${join(folder, 'bin')}`
  return undefined
}
