/** Downloads a module from the Go module proxy, and builds its tests or programs into the cache folder. */
import { globSync, readFileSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import type { Command } from './client-suite.ts'
import { topLevelOf } from './test-names.ts'

export interface ModulePin {
  readonly path: string
  readonly version: string
  /** The module's checksum, as in go.sum. */
  readonly sum: string
}

interface TestChoice {
  /** The packages, relative to the module. */
  readonly packages: readonly string[]
  /** Pattern for the source files whose tests are listed. */
  readonly files?: string
  readonly tags?: string
}

export interface GoTests {
  readonly names: readonly string[]
  command(test: string, env: Command['env']): Command
}

const go = (args: readonly string[], cwd: string) =>
  runOrThrow('go', args, {
    cwd,
    env: { ...process.env, GOTOOLCHAIN: 'auto', GOFLAGS: '-buildvcs=false' },
    timeoutMs: 900_000,
  })

/** Returns the path in the cache folder of something that was derived from a module. */
export const cachePath = ({ path, version }: ModulePin, name: string) =>
  join(cacheFolder, 'client-suites', `${path.replaceAll('/', '-')}-${version}`, name)

async function download({ path, version, sum }: ModulePin): Promise<string> {
  const { Dir, Sum } = JSON.parse(await go(['mod', 'download', '-json', `${path}@${version}`], '/'))
  if (Sum !== sum) throw new Error(`${path}@${version} has the checksum ${Sum}, but ${sum} is pinned`)
  return Dir
}

/** Builds with a writable copy of go.mod, because Go insists on updating that of an older module. */
function build(module: ModulePin, name: string, args: readonly string[], sources: string): Promise<void> {
  return ensureCached(cachePath(module, name), async partial => {
    for (const file of ['go.mod', 'go.sum'])
      await writeFile(cachePath(module, file), await readFile(join(sources, file)))
    const [verb, ...rest] = args
    await go([verb!, '-mod=mod', `-modfile=${cachePath(module, 'go.mod')}`, '-o', partial, ...rest], sources)
  })
}

export async function buildGoProgram(module: ModulePin, packagePath: string): Promise<string> {
  const name = basename(packagePath)
  await build(module, name, ['build', `./${packagePath}`], await download(module))
  return cachePath(module, name)
}

export async function buildGoTests(module: ModulePin, choice: TestChoice): Promise<GoTests> {
  const { packages, files = '*_test.go', tags = '' } = choice
  const sources = await download(module)
  const homes = new Map<string, { binary: string; cwd: string }>()
  for (const packagePath of packages) {
    const cwd = join(sources, packagePath)
    const file = `${basename(cwd)}.test`
    await build(module, file, ['test', '-c', '-vet=off', `-tags=${tags}`, `./${packagePath}`], sources)
    for (const name of testsIn(cwd, files)) {
      if (homes.has(name)) throw new Error(`two packages of ${module.path} have a test ${name}`)
      homes.set(name, { binary: cachePath(module, file), cwd })
    }
  }
  return {
    names: [...homes.keys()],
    command(test, env) {
      const { binary, cwd } = homes.get(topLevelOf(test))!
      const levels = test.split('/').map(level => `^${level.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}$`)
      return { argv: [binary, '-test.v', `-test.run=${levels.join('/')}`], cwd, env }
    },
  }
}

/** Reads the names from the sources, because `-test.list` runs `TestMain`, which may need brokers. */
function testsIn(folder: string, files: string): string[] {
  const sources = globSync(files, { cwd: folder }).toSorted()
  const text = sources.map(file => readFileSync(join(folder, file), 'utf8')).join('\n')
  return Array.from(text.matchAll(/^func (Test\w+)\(\w+ \*testing\.T\)/gm), ([, name]) => name!)
}
