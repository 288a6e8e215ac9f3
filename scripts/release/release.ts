/** Provides what the parts of a release share: its version, its folder, and a way to run other programs. */
import { type SpawnSyncOptions, type SpawnSyncReturns, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import packageJson from '../../package.json' with { type: 'json' }
import { npm } from '../npm.ts'

export const root = join(import.meta.dirname, '..', '..')
export const folder = join(root, '.release')
export const { version } = packageJson

/** Runs a program in the repository, and returns its standard output. Throws with all output if it fails. */
export function outputOf(program: string, args: readonly string[], options?: SpawnSyncOptions): string {
  const all = { cwd: root, maxBuffer: 2 ** 26, ...options }
  // Under `npm run --silent`, npm would not say why it fails.
  const result: SpawnSyncReturns<string | Buffer> =
    program === 'npm' ? npm([...args, '--loglevel=error'], all) : spawnSync(program, args, all)
  if (result.status === 0) return String(result.stdout).trim()
  const reason = result.error?.message ?? `${result.stdout}${result.stderr}`.trim()
  throw new Error(`\`${program} ${args.join(' ')}\` failed:\n${reason}`)
}
