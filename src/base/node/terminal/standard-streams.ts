/** Finds out what the standard streams of this process are connected to, without opening them. */
import { fstatSync } from 'node:fs'
import { isatty } from 'node:tty'

/** Returns the size of standard input if it is a file, as after `< records.txt`. */
export function standardInputBytes(): number | undefined {
  const stats = fstatSync(0)
  return stats.isFile() ? stats.size : undefined
}

/** Returns whether one of the three streams is a terminal. A terminal that was closed no longer counts. */
export function hasTerminal(): boolean {
  return [0, 1, 2].some(descriptor => isatty(descriptor))
}
