/**
 * Lets a command that root has started work on the folders of another user with only that user's rights. So
 * root follows no link that the user has planted, and leaves no file that the broker cannot open.
 *
 * Invariant: a command calls one of these functions after it has read the files that only root may read, such
 * as its settings, and before it opens anything in a data folder or a backup.
 */
import { dirname, resolve } from 'node:path'
import { Option } from 'commander'
import { loadLazyLibraries } from '../base/lazy-library.ts'
import {
  becomeOwner,
  findExisting,
  findOwner,
  isForeignFile,
  mayFill,
  mayReach,
} from '../base/node/file-owner.ts'
import { processUserId } from '../base/runtime.ts'
import { META_FILE } from '../storage/directory/folder-identity.ts'
import { InputError } from './failure.ts'
import type { CommandRun } from './terminal.ts'

export interface RootOptions {
  asRoot?: boolean
}

export function asRootOption(): Option {
  return new Option('--as-root', 'keep root privileges in directories owned by another user whom you trust')
}

/** Continues as the user who controls the first of these paths that root alone does not. */
export async function leaveRoot(run: CommandRun<RootOptions>, paths: readonly string[]): Promise<void> {
  if (!mustLeaveRoot(run)) return
  for (const path of paths.flatMap(brokerFilesIn)) {
    const owner = await findOwner(path)
    if (!owner) continue
    const user = `user id ${owner.uid}, who owns ${owner.path}`
    const remedy = 'To keep root privileges, add --as-root'
    // The installation may be in root's home folder.
    loadLazyLibraries()
    try {
      becomeOwner(owner)
    } catch (error) {
      throw new InputError(`cannot run as ${user}: ${(error as Error).message}. ${remedy}`)
    }
    if (!(await mayReach(owner.path)))
      throw new InputError(
        `cannot run as ${user}: a parent directory is not accessible to that user. ${remedy}`,
      )
    if (!(await mayReach(path)))
      throw new InputError(
        `cannot run as ${user}: ${dirname(path)} is not accessible to that user. ${remedy}`,
      )
    // Some systems give each user a private one.
    if (process.env.TMPDIR && !(await mayFill(process.env.TMPDIR))) delete process.env.TMPDIR
    return run.terminal.note(`running as ${user}. ${remedy}`)
  }
}

/**
 * Leaves root only if another user has run a broker on these data folders. Root may run a broker of its own
 * anywhere, as it does in a container whose volume or working directory belongs to somebody else.
 */
export async function joinBrokerUser(run: CommandRun<RootOptions>, roots: readonly string[]): Promise<void> {
  for (const root of mustLeaveRoot(run) ? roots : [])
    for (const file of brokerFilesIn(root)) if (await isForeignFile(file)) return leaveRoot(run, [root])
}

/** Does the same for a broker, which loads code and starts processes for as long as it runs. */
export async function startAsBrokerUser(
  run: CommandRun<RootOptions>,
  roots: readonly string[],
): Promise<void> {
  if (!mustLeaveRoot(run)) return
  await joinBrokerUser(run, roots)
  for (const path of [process.execPath, import.meta.filename])
    if (!(await mayReach(path)))
      throw new InputError(
        `user id ${processUserId()} cannot read ${path}: install Node and Loggerhead for all users`,
      )
}

/** Leaves root only if a data folder, or the folder in which it will be created, belongs to another user. */
export async function joinFolderOwner(run: CommandRun<RootOptions>, root: string): Promise<void> {
  if (mustLeaveRoot(run) && (await isForeignFile(await findExisting(resolve(root)))))
    await leaveRoot(run, [root])
}

function mustLeaveRoot({ options }: CommandRun<RootOptions>): boolean {
  return processUserId() === 0 && !options.asRoot
}

/** These name the broker's user even if the folder is root's, and is open to the broker through its group. */
function brokerFilesIn(folder: string): string[] {
  return [resolve(folder, '.lock'), resolve(folder, META_FILE)]
}
