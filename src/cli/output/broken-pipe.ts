/** Handles a reader of standard output or standard error that has gone. */

/**
 * Decides what happens if the reader of a stream closes the pipe, as `| head` does.
 *
 * - `finish` is the default. Ending would report success for half of a change, or for a failed check.
 * - `end` ends the process silently. It is for commands that only print, and might do so for ever.
 * - `go on` also ignores other errors, such as EIO from a closed terminal. It is for notes, and for the log
 *   of a broker.
 */
export function onBrokenPipe(stream: NodeJS.WriteStream, then: 'end' | 'finish' | 'go on'): void {
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (then === 'go on') return
    if (error.code !== 'EPIPE') {
      process.stderr.write(`loggerhead: cannot write the output: ${error.message}\n`)
      process.exit(1)
    }
    if (then === 'end') process.exit()
  })
}
