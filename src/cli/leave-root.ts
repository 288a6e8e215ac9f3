/** Lets a command that root has started work on the folders of another user with only that user's rights. */
import { loadLazyLibraries } from '../base/lazy-library.ts'
import { becomeOwner, findOwner } from '../base/node/file-owner.ts'
import { processUserId } from '../base/runtime.ts'
import { InputError } from './failure.ts'
import type { CommandRun } from './terminal.ts'

export interface RootOptions {
  asRoot?: boolean
}

/**
 * Continues as the user who controls the first of these absolute paths that root alone does not. Call it
 * before anything there is opened, and after the files that only root may read, such as settings.
 */
export async function leaveRoot(
  { terminal, options }: CommandRun<RootOptions>,
  paths: readonly string[],
): Promise<void> {
  if (processUserId() !== 0 || options.asRoot) return
  for (const path of paths) {
    const owner = await findOwner(path)
    if (!owner) continue
    const [user, remedy] = [
      `user id ${owner.uid}, who owns ${owner.path}`,
      'If the broker itself runs as root, add --as-root',
    ]
    // The installation may be in root's home folder.
    loadLazyLibraries()
    try {
      becomeOwner(owner)
    } catch (error) {
      throw new InputError(`cannot run as ${user}: ${(error as Error).message}. ${remedy}`)
    }
    return terminal.note(`running as ${user}. ${remedy}`)
  }
}
