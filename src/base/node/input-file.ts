/**
 * Reads a file that the user of a command has named. It may be a pipe, as in `--command-config <(…)`.
 *
 * A pipe can be read only once, so its contents are kept for the life of the process.
 */
import { readFile, readlink, realpath, stat } from 'node:fs/promises'
import { basename, dirname, resolve } from 'node:path'

const pipes = new Map<string, Promise<Buffer>>()

/** Returns all bytes of a file or a pipe. Rejects with the error of the operating system. */
export async function readInputFile(path: string): Promise<Buffer> {
  return (await stat(path)).isFIFO() ? pipes.getOrInsertComputed(path, () => readFile(path)) : readFile(path)
}

/** Returns whether a path names an open file of this process, and so means something else in any other. */
export async function isDescriptorPath(path: string, linksLeft = 40): Promise<boolean> {
  // `realpath` of the whole path would go through the descriptor, and end at an ordinary file.
  const folder = await realpath(dirname(path)).catch(() => dirname(path))
  if (/^\/(?:dev\/(?:stdin$|fd\/)|proc\/)/.test(resolve(folder, basename(path)))) return true
  const target = linksLeft > 0 && (await readlink(path).catch(() => undefined))
  return target ? isDescriptorPath(resolve(folder, target), linksLeft - 1) : false
}
