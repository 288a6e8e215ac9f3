/** Handles a reader of standard output or standard error that has gone. */

/**
 * Decides what happens if the reader of a stream closes the pipe, as `| head` does.
 *
 * - `end` ends the process silently, which is right for commands that print results.
 * - `finish` is for commands that print while they change data. Ending would report success for half of it.
 * - `go on` is for a broker: it keeps running, but its log messages are no longer printed. That also holds
 *   for other errors, such as EIO from a closed terminal.
 */
export function onBrokenPipe(stream: NodeJS.WriteStream, then: 'end' | 'finish' | 'go on'): void {
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (then === 'go on') return
    if (error.code !== 'EPIPE') throw error
    if (then === 'end') process.exit(0)
  })
}
