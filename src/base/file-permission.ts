/**
 * Explains that the process may not use a file. In a container or under systemd, the operator often does not
 * know which user the process has, so each such message names the user id.
 */
import { hasCode } from './disk.ts'
import { processUserId } from './runtime.ts'

/** Returns the cause and the remedy if an error is about permissions, and otherwise undefined. */
export function findPermissionAdvice(error: unknown): string | undefined {
  if (!hasCode(error, 'EACCES') && !hasCode(error, 'EPERM')) return undefined
  const id = processUserId()
  if (id === undefined) return 'grant this user access, or run the command as the owner'
  return `this process runs as user ID ${id}. Grant that user access (chown -R ${id} PATH, on the host if PATH is mounted into a container), or run the process as the owner`
}

/** Returns the rest of a sentence about a file that could not be read, such as `cannot be read (ENOENT)`. */
export function unreadableText(error: unknown): string {
  const advice = hasCode(error, 'ESPIPE') ? 'it is a pipe; save it as a file' : findPermissionAdvice(error)
  return `cannot be read (${(error as NodeJS.ErrnoException).code})${advice ? `: ${advice}` : ''}`
}
