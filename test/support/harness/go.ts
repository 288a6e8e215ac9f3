/**
 * Builds the Go clients into the user's cache folder. A client is built again if its source or the version of
 * Go has changed.
 *
 * The clients may require a newer Go than the one on this machine. From version 1.21 on, Go downloads the
 * required version itself. For older versions, this file downloads it.
 */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { globSync, readFileSync } from 'node:fs'
import { chmod } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { cacheFolder, ensureCached } from './cache-folder.ts'
import { runOrThrow } from './process.ts'

const clients = fileURLToPath(new URL('../../../compat-tests/go', import.meta.url))
const { status, stdout: version } = spawnSync('go', ['env', 'GOVERSION'], { encoding: 'utf8', cwd: '/' })

/** Reason why the Go clients cannot run on this machine. Undefined if they can run. */
export const goMissing = status === 0 ? undefined : 'go is missing'

const timeoutMs = 600_000

/**
 * Builds a program if necessary, and returns its path. `folder` contains the source of the program and a
 * go.mod.
 */
export async function goProgram(name: string, folder = clients): Promise<string> {
  const hash = createHash('sha256').update(version)
  for (const file of globSync('{go.mod,go.sum,*/*.go}', { cwd: folder }).toSorted())
    hash.update(file).update(readFileSync(join(folder, file)))
  const program = join(cacheFolder, `go-${hash.digest('hex').slice(0, 16)}`, name)
  await ensureCached(program, async partial => {
    const isOld = /^go1\.(?:[0-9]|1[0-9]|20)(?:\.|$)/.test(version.trim())
    const go = isOld ? await newerGo(folder) : 'go'
    const env = { ...process.env, GOTOOLCHAIN: isOld ? 'local' : 'auto', GOFLAGS: '' }
    await runOrThrow(go, ['build', '-buildvcs=false', '-o', partial, `./${name}`], {
      cwd: folder,
      env,
      timeoutMs,
    })
  })
  return program
}

/**
 * Downloads the version of Go that go.mod requires, and returns the path of its command `go`. This Go comes
 * as a module, and the files of a module are not executable. The function therefore makes the programs
 * executable.
 */
async function newerGo(folder: string): Promise<string> {
  const [, wanted] = /^go (\S+)$/m.exec(readFileSync(join(folder, 'go.mod'), 'utf8'))!
  const platform = `${process.platform}-${process.arch === 'x64' ? 'amd64' : process.arch}`
  const toolchain = `golang.org/toolchain@v0.0.1-go${wanted}.${platform}`
  const env = { ...process.env, GOFLAGS: '-modcacherw', GOPATH: join(cacheFolder, 'go') }
  const answer = await runOrThrow('go', ['mod', 'download', '-json', toolchain], { cwd: '/', env, timeoutMs })
  const { Dir: home } = JSON.parse(answer) as { Dir: string }
  for (const tool of globSync(['bin/*', 'pkg/tool/*/*'], { cwd: home })) await chmod(join(home, tool), 0o755)
  return join(home, 'bin', 'go')
}
