/**
 * Tells the first signal that asks a command to end from a second one, with which the user ends it at once.
 */

/**
 * A SIGINT within this time after the first signal is the same Ctrl-C. The terminal sends it to every
 * process, and npm or npx then passes its own on.
 */
const ECHO_SECONDS = 0.5

/** Returns a listener for SIGINT and SIGTERM. */
export function interruptListener(
  first: (signal: string) => void,
  second: () => void,
): (signal: string) => void {
  let firstAtSeconds: number | undefined
  return signal => {
    if (firstAtSeconds === undefined) {
      firstAtSeconds = process.uptime()
      first(signal)
    } else if (signal !== 'SIGINT' || process.uptime() - firstAtSeconds > ECHO_SECONDS) second()
  }
}
