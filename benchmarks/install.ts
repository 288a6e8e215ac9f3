/**
 * Installs Loggerhead as `npm install` would, so that the benchmark measures the package and not the
 * checkout.
 */
import { globSync } from 'node:fs'
import { cp, mkdir, rm, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runOrThrow } from '../test/support/harness/process.ts'

export const repository = fileURLToPath(new URL('..', import.meta.url))
export const node = process.execPath

export const packageIn = (folder: string) => join(folder, 'package')
export const commandIn = (folder: string) => join(packageIn(folder), 'bin/loggerhead.js')

/**
 * Builds and installs the package of a checkout. Type declarations are not built, so a checkout with type
 * errors can be measured too.
 */
export async function installPackage(folder: string, checkout = repository): Promise<void> {
  const target = packageIn(folder)
  await mkdir(target, { recursive: true })
  await cp(join(checkout, 'bin'), join(target, 'bin'), { recursive: true })
  await cp(join(checkout, 'package.json'), join(target, 'package.json'))
  await symlink(join(checkout, 'node_modules'), join(target, 'node_modules'))
  // The commit that is measured may have its scripts in JavaScript.
  const [bundler] = globSync('scripts/bundle.{ts,mjs}', { cwd: checkout })
  await runOrThrow(node, [bundler!, join(target, 'dist')], { cwd: checkout, timeoutMs: 60_000 })
}

/** Builds and installs the package of a commit, with the dependencies of that commit. */
export async function installCommit(folder: string, commit: string): Promise<void> {
  const checkout = join(folder, 'checkout')
  const archive = join(folder, 'checkout.tar')
  await mkdir(checkout, { recursive: true })
  await runOrThrow('git', ['archive', '--output', archive, commit], { cwd: repository })
  await runOrThrow('tar', ['-xf', archive, '-C', checkout])
  await rm(archive)
  await runOrThrow('npm', ['run', 'setup'], { cwd: checkout, timeoutMs: 300_000 })
  await installPackage(folder, checkout)
}
