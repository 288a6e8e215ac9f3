/** Lets a command that runs as root leave its files to the user of a service. */
import { lchown, lstat, mkdir, readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isIgnoredFile } from '../disk.ts'
import { OWNER_ONLY } from './file-calls.ts'

export interface FileOwner {
  readonly uid: number
  readonly gid: number
}

/**
 * Returns the owner of the first path that exists and does not belong to root. Returns undefined if there is
 * none, or if this process is not root, because only root can give files away.
 */
export async function findServiceOwner(paths: readonly string[]): Promise<FileOwner | undefined> {
  if (process.getuid?.() !== 0) return undefined
  for (const path of paths) {
    const { uid = 0, gid = 0 } = (await stat(path).catch(() => undefined)) ?? {}
    if (uid !== 0) return { uid, gid }
  }
  return undefined
}

/** Creates a folder and its missing parents for an owner. Those that exist keep theirs. */
export async function makeOwnedFolder(path: string, owner: FileOwner): Promise<void> {
  if (await stat(path).catch(() => undefined)) return
  await makeOwnedFolder(dirname(path), owner)
  await mkdir(path, { mode: OWNER_ONLY.folder })
  await giveFile(path, owner)
}

export function giveFile(path: string, { uid, gid }: FileOwner): Promise<void> {
  return lchown(path, uid, gid)
}

/** Gives a folder and its contents to an owner, except `lost+found` and the like. Follows no link in it. */
export async function giveFolder(path: string, owner: FileOwner): Promise<void> {
  for (const entry of await readdir(path, { withFileTypes: true })) {
    if (isIgnoredFile(entry.name)) continue
    if (entry.isDirectory()) await giveFolder(join(path, entry.name), owner)
    else await giveFile(join(path, entry.name), owner)
  }
  await giveFile(`${path}/.`, owner)
}

/** Returns a symbolic link at or below a path, or undefined if there is none. */
export async function findLink(path: string): Promise<string | undefined> {
  const found = await lstat(path)
  if (found.isSymbolicLink()) return path
  for (const entry of found.isDirectory() ? await readdir(path, { withFileTypes: true }) : []) {
    const link = entry.isFile() ? undefined : await findLink(join(path, entry.name))
    if (link) return link
  }
  return undefined
}
