/**
 * Unpacks packages of Debian into the cache folder. Nothing is installed, so no package starts a service of
 * the system or changes how the machine boots.
 */
import { existsSync } from 'node:fs'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'

export interface Unpacked {
  /** The root of the unpacked files. */
  readonly root: string
  /** An environment in which the unpacked programs and their libraries are found first. */
  readonly env: NodeJS.ProcessEnv
}

/** Unpacks the packages, and the libraries that they need and this machine lacks. Rejects without apt. */
export async function unpack(name: string, packages: readonly string[]): Promise<Unpacked> {
  const root = join(cacheFolder, `debian-${name}`)
  await ensureCached(root, async partial => {
    const plan = await runOrThrow('apt-get', [
      'install',
      '--simulate',
      '--no-install-recommends',
      ...packages,
    ])
    const libraries = plan.match(/(?<=^Inst )lib\S+/gm) ?? []
    const cwd = join(partial, 'archives')
    await mkdir(cwd, { recursive: true })
    await runOrThrow('apt-get', ['download', ...packages, ...libraries], { cwd, timeoutMs: 600_000 })
    for (const file of await readdir(cwd))
      await runOrThrow('dpkg-deb', ['--extract', file, partial], { cwd, timeoutMs: 600_000 })
    await rm(cwd, { recursive: true })
  })
  const below = (...paths: string[]) => paths.flatMap(path => [join(root, path), join(root, 'usr', path)])
  const PATH = [...below('bin', 'sbin'), process.env.PATH, '/usr/sbin', '/sbin'].join(delimiter)
  const libraries = below('lib', 'lib/ganesha', 'lib/x86_64-linux-gnu', 'lib/aarch64-linux-gnu')
  return {
    root,
    env: { ...process.env, PATH, LD_LIBRARY_PATH: libraries.filter(existsSync).join(delimiter) },
  }
}
