/**
 * Runs another copy of the command `loggerhead`, in the background (`detachOwnCommand`) or with its life tied
 * to this process (`startOwnCommand`).
 *
 * In the second case, the two processes are connected by a channel of Node. The child stops gracefully when
 * the channel closes, which also happens if this process is killed, so no child is ever left over. Signals
 * are not used for this, because Windows has none. The child has its own process group. Otherwise Ctrl-C
 * would reach it directly, in addition to this process.
 */
import { spawn } from 'node:child_process'
import { closeSync, fstatSync, openSync } from 'node:fs'
import { findPinnedBuild } from './build/pinned-build.ts'
import { OWNER_ONLY } from './file-calls.ts'

/** How a program has ended. Exactly one of the fields is not null. */
export interface ProgramEnd {
  readonly code: number | null
  readonly signal: string | null
}

export interface ProgramEvents {
  /** Receives a line of standard output. */
  output(line: string): void
  /** Receives a line of standard error. */
  error(line: string): void
  /** Receives a message that the program has sent over the channel. */
  message(message: unknown): void
}

export interface ChildProgram {
  /** Resolves when the program has ended and all its lines have been received. */
  readonly ended: Promise<ProgramEnd>
  /** Sends a message over the channel. It is dropped if the channel has closed. */
  send(message: object): void
  /** Asks the program to stop. */
  stop(): void
  /** Ends the program immediately. */
  kill(): void
  /** Halts the program, or lets it go on. Undefined on Windows, which has no signal for that. */
  readonly setFrozen?: ((isFrozen: boolean) => void) | undefined
}

/** The child's descriptor of the build's archive. It follows the standard streams and the channel. */
const ARCHIVE_DESCRIPTOR = 4
/** Replaces `bin/loggerhead.js`. The loader is in a variable, because it is too long for a command line. */
const PINNED_COMMAND =
  "require('module').enableCompileCache(); import(process.env.PINNED_BUILD_LOADER).then(({ dist }) => import(dist + 'cli/main.js')).then(cli => cli.run(process.argv.slice(2)))"

/**
 * Starts this command again, with other arguments. `env` is added to the environment of this process. The
 * child runs the same build as this process, even if the installed files have been replaced.
 */
export function startOwnCommand(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  events: ProgramEvents,
): ChildProgram {
  const build = findPinnedBuild()
  const program = [
    ...process.execArgv,
    ...(build ? ['--eval', PINNED_COMMAND] : []),
    process.argv[1]!,
    ...args,
  ]
  const child = spawn(process.execPath, program, {
    env: { ...process.env, ...env, PINNED_BUILD_LOADER: build?.loaderFor(ARCHIVE_DESCRIPTOR) },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc', build?.descriptor ?? 'ignore'],
    detached: true,
    windowsHide: true,
  })
  child.on('message', events.message)
  const exit = new Promise<ProgramEnd>(resolve => {
    child.once('exit', (code, signal) => resolve({ code, signal }))
    child.once('error', error => {
      // If the program could not be started, no `exit` event follows.
      if (child.pid !== undefined) return
      events.error(error.message)
      resolve({ code: 1, signal: null })
    })
  })
  // The event `close` would say that all lines have been read, but Node does not emit it after `disconnect`.
  const lines = [readLines(child.stdout!, events.output), readLines(child.stderr!, events.error)]
  return {
    ended: Promise.all(lines).then(() => exit),
    send(message) {
      if (child.connected) child.send(message, () => {})
    },
    stop() {
      if (child.connected) child.disconnect()
    },
    kill: () => void child.kill('SIGKILL'),
    setFrozen:
      process.platform === 'win32'
        ? undefined
        : isFrozen => void child.kill(isFrozen ? 'SIGSTOP' : 'SIGCONT'),
  }
}

export interface DetachedProgram {
  readonly pid: number | undefined
  /** The position in the log file at which the program's output begins. Undefined for a pipe or a device. */
  readonly logPosition: number | undefined
  /** Resolves with the first message of the program, or with its end. Rejects if it cannot be started. */
  readonly outcome: Promise<{ readonly message: unknown } | ProgramEnd>
  /** Lets this process end while the program goes on. */
  release(): void
}

/** Starts this command again, without a terminal. All its output is appended to the file `log`. */
export function detachOwnCommand(args: readonly string[], log: string): DetachedProgram {
  const output = openSync(log, 'a', OWNER_ONLY.file)
  const stats = fstatSync(output)
  const child = spawn(process.execPath, [...process.execArgv, process.argv[1]!, ...args], {
    stdio: ['ignore', output, output, 'ipc'],
    detached: true,
    windowsHide: true,
  })
  closeSync(output)
  return {
    pid: child.pid,
    logPosition: stats.isFile() ? stats.size : undefined,
    outcome: new Promise((resolve, reject) => {
      child.once('message', message => resolve({ message }))
      child.once('exit', (code, signal) => resolve({ code, signal }))
      child.once('error', reject)
    }),
    release() {
      if (child.connected) child.disconnect()
      child.unref()
    },
  }
}

/** Passes on the lines of a stream. Resolves when the stream has ended. */
function readLines(stream: NodeJS.ReadableStream, receive: (line: string) => void): Promise<void> {
  let rest = ''
  stream.setEncoding('utf8')
  stream.on('data', (text: string) => {
    const lines = (rest + text).split('\n')
    rest = lines.pop()!
    for (const line of lines) receive(line)
  })
  return new Promise(resolve => {
    stream.once('close', () => {
      if (rest !== '') receive(rest)
      resolve()
    })
  })
}
