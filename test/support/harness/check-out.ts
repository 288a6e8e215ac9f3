/** Prepares the build of an earlier commit. It needs the history of the repository. */
import { mkdir } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { runOrThrow } from './process.ts'

const repository = fileURLToPath(new URL('../../..', import.meta.url))

/** Creates a folder with the sources of a commit, and installs their dependencies. */
export async function checkOut(commit: string, folder: string): Promise<void> {
  await mkdir(folder)
  await runOrThrow('git', ['archive', '--output', `${folder}.tar`, commit], { cwd: repository })
  await runOrThrow('tar', ['-xf', `${folder}.tar`], { cwd: folder })
  await runOrThrow('npm', ['ci', '--omit=dev', '--ignore-scripts'], { cwd: folder, timeoutMs: 300_000 })
  // At its first start, a commit may install further packages and build itself, which takes longer than a
  // broker's start may.
  await runOrThrow(process.execPath, ['bin/loggerhead.js', '--version'], { cwd: folder, timeoutMs: 300_000 })
}
