/**
 * Keeps root's rights out of the folders of other users. Whoever owns a folder can replace anything below it
 * with a symbolic link, even after a check. So a command does not check: it gives up the rights.
 */
import { access, constants, lstat, readdir, readlink } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'

/** The limit of Linux for the links in one path. */
const LINKS_MAX = 40

export interface FileOwner {
  readonly path: string
  readonly uid: number
  readonly gid: number
}

/**
 * Returns the first folder or link on the way to an absolute path that does not belong to root, or undefined
 * if there is none. It must be the first, because its owner could make the rest lead to any other user.
 */
export async function findOwner(path: string): Promise<FileOwner | undefined> {
  const names = path.split('/')
  for (let [folder, links] = ['/', 0]; names.length > 0 && links <= LINKS_MAX;) {
    const next = join(folder, names.shift()!)
    const found = await lstat(next).catch(() => undefined)
    if (!found) break
    if (found.uid !== 0) return { path: next, uid: found.uid, gid: found.gid }
    if (found.isSymbolicLink()) {
      const target = await readlink(next)
      names.unshift(...target.split('/'))
      if (isAbsolute(target)) folder = '/'
      links++
    } else folder = next
  }
  return undefined
}

/** Returns whether a file or link exists and does not belong to root. */
export async function isForeignFile(path: string): Promise<boolean> {
  return ((await lstat(path).catch(() => undefined))?.uid ?? 0) !== 0
}

/** Makes this process, which must be root's, one of that user and of the user's groups. This is final. */
export function becomeOwner({ uid, gid }: FileOwner): void {
  const account = findAccount(uid)
  // A folder that root has made for a user often still has root's group.
  const group = account?.gid ?? (gid || uid)
  if (account) (process as ProcessWithGroups).initgroups(account.username, group)
  else process.setgroups!([group])
  process.setgid!(group)
  process.setuid!(uid)
}

/** Node's types lack this function. */
type ProcessWithGroups = typeof process & { initgroups(user: string, group: number): void }

/** Returns the variables that a login sets. They are undefined if this process's user has no account. */
export function accountVariables(): NodeJS.ProcessEnv {
  const account = findOwnAccount()
  return { HOME: account?.homedir, USER: account?.username, LOGNAME: account?.username }
}

/** Node can look up only the effective user. */
function findAccount(uid: number) {
  process.seteuid!(uid)
  const account = findOwnAccount()
  process.seteuid!(0)
  return account
}

function findOwnAccount() {
  try {
    return userInfo()
  } catch {
    return undefined
  }
}

/** Returns whether this process may pass through the folders above a path. */
export function mayReach(path: string): Promise<boolean> {
  return lstat(path).then(
    () => true,
    ({ code }) => code !== 'EACCES',
  )
}

/** Returns an absolute path if it exists, and otherwise the nearest folder above it that does. */
export function findExisting(path: string): Promise<string> {
  return access(path).then(
    () => path,
    ({ code }) => (code === 'ENOENT' ? findExisting(dirname(path)) : path),
  )
}

/** Returns whether this process may write to a folder, or create it if it is missing. */
export async function mayFill(path: string): Promise<boolean> {
  return access(await findExisting(path), constants.W_OK).then(
    () => true,
    ({ code }) => code !== 'EACCES',
  )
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
