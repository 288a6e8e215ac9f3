/**
 * The terminal as commands see it: standard input and output, notes, progress, the environment, Ctrl-C and
 * the exit code. Commands receive the terminal as an argument, so a test can run a whole command without
 * starting a process.
 *
 * Only results go to standard output. Notes, progress and errors go to standard error.
 */
import { standardInputBytes } from '../base/node/terminal/standard-streams.ts'
import { interruptListener } from './lifecycle/interrupts.ts'
import { onBrokenPipe } from './output/broken-pipe.ts'
import { ownCommand } from './own-command.ts'

/** The input and output of a command. */
export interface Terminal {
  readonly env: Readonly<Record<string, string | undefined>>
  /** The text that the user must type to run `loggerhead`, such as `npx loggerhead`. Hints use it. */
  readonly command: string
  /** Standard input in chunks, which are read no faster than the command consumes them. */
  readonly input: AsyncIterable<Buffer>
  /** The size of standard input, if it is a file. */
  readonly inputBytes?: number | undefined
  /** Closes standard input without reading the rest of it. */
  closeInput(): void
  /** Whether standard input is a terminal, and not a file or a pipe. */
  readonly isTyped: boolean
  /**
   * Whether the results go to the screen. Commands then show no progress, because it would mix with the
   * results.
   */
  readonly showsResults: boolean
  /**
   * Writes results. If the reader is slow, returns a promise, which the caller must await before the next
   * write.
   */
  write(result: string | Buffer): Promise<void> | undefined
  /**
   * Lets the process end as soon as the reader of the results has gone, as it does with `| head`. Without
   * this call, a command finishes its work, and its results are dropped.
   */
  endWithReader(): void
  /** Writes a line for the user that is not part of the results. */
  note(line: string): void
  /** Writes a line to standard error as it is, for commands whose output is that of another program. */
  writeError(line: string): void
  /**
   * Shows a progress line in place of the previous one. An empty text removes the line. If standard error is
   * not a terminal, nothing is shown.
   */
  progress(line: string): void
  /** The width of the progress line. Undefined if none is shown. */
  readonly progressColumns?: number | undefined
  /**
   * Asks for a password without showing it, also if standard input is a pipe. Returns undefined if the
   * command does not run on a terminal. Ctrl-C ends the process.
   */
  askSecret(question: string): Promise<string | undefined>
  /**
   * Calls `run` after Ctrl-C or SIGTERM. A second signal ends the process immediately. Returns a function
   * that removes the callback.
   */
  onInterrupt(run: () => void): () => void
  exit(code: number): void
}

/** One run of a command. */
export interface CommandRun<Options = { readonly json?: boolean }> {
  readonly terminal: Terminal
  readonly options: Options
}

/** The control characters that clear the current line. */
const WIPE = '\r\x1b[K'
const INTERRUPTED = 130

/** Returns the terminal of this process. */
export function processTerminal(): Terminal {
  // `process.stdin` is not stored here, because Node opens standard input when this property is first used.
  const { stdout, stderr } = process
  let hasProgress = false
  let drained: Promise<void> | undefined
  const wipe = () => {
    if (hasProgress) stderr.write(WIPE)
    hasProgress = false
  }
  return {
    env: process.env,
    command: ownCommand({ argv: process.argv, env: process.env, folder: process.cwd() }),
    get input() {
      return process.stdin as AsyncIterable<Buffer>
    },
    get inputBytes() {
      return standardInputBytes()
    },
    closeInput: () => void process.stdin.destroy(),
    get isTyped() {
      return process.stdin.isTTY === true
    },
    showsResults: stdout.isTTY === true,
    write(result) {
      if (stdout.isTTY) wipe()
      if (stdout.write(result)) return undefined
      // A closed pipe never drains. `onBrokenPipe` decides whether the command goes on.
      drained ??= new Promise(resolve => {
        const done = () => {
          drained = undefined
          stdout.off('drain', done).off('error', done)
          resolve()
        }
        stdout.on('drain', done).on('error', done)
      })
      return drained
    },
    endWithReader: () => onBrokenPipe(stdout, 'end'),
    note(line) {
      wipe()
      stderr.write(`loggerhead: ${line}\n`)
    },
    writeError: line => void stderr.write(`${line}\n`),
    get progressColumns() {
      // A terminal without a window, as in `docker run -t`, reports a width of 0.
      return stderr.isTTY && process.env.TERM !== 'dumb' ? stderr.columns || 80 : undefined
    },
    progress(line) {
      if (!stderr.isTTY) return
      wipe()
      if (line === '') return
      stderr.write(line)
      hasProgress = true
    },
    askSecret,
    onInterrupt(run) {
      const interrupted = interruptListener(
        () => run(),
        () => process.exit(INTERRUPTED),
      )
      process.on('SIGINT', interrupted).on('SIGTERM', interrupted)
      return () => void process.off('SIGINT', interrupted).off('SIGTERM', interrupted)
    },
    exit(code) {
      process.exitCode = code
    },
  }
}

async function askSecret(question: string): Promise<string | undefined> {
  // A program that runs this command with pipes may have a terminal, but its user expects no question.
  if (!process.stderr.isTTY && !process.stdin.isTTY) return undefined
  const { promptForSecret } = await import('../base/node/terminal/secret-prompt.ts')
  const answer = await promptForSecret(question)
  if (answer === 'interrupted') process.exit(INTERRUPTED)
  return answer === 'no-terminal' ? undefined : answer.line
}

/** Yields the lines of an input. A last line without an end is no line. */
export async function* linesOf(input: AsyncIterable<Buffer>): AsyncGenerator<string> {
  let rest = ''
  for await (const chunk of input) {
    // Only the new chunk is searched, so that a long line takes linear time.
    const lines = chunk.toString('latin1').split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop()!
    yield* lines
  }
}
