/** Runs a program that the user has named, as a shell would. */
import { constants } from 'node:os'
// On Windows, `npm` and many other commands are batch files, which Node's own function does not start.
import { spawn } from 'cross-spawn'

const DESCRIPTORS = { stdout: 1, stderr: 2 } as const
/** The stream of this process that gets the standard output of a program. */
type ProgramOutput = keyof typeof DESCRIPTORS

/** Thrown if a program cannot be started, or has ended with an error. */
export class ProgramError extends Error {
  override name = 'ProgramError'
  /** Exit code of the program. Undefined if it has none, for example because a signal has ended it. */
  readonly code: number | undefined

  constructor(message: string, code?: number) {
    super(message)
    this.code = code
  }
}

/**
 * Resolves when the program has ended with success. It has no input, and the output of this process. `env` is
 * added to the environment.
 */
export function runProgram(
  [name, ...args]: readonly string[],
  env: Readonly<Record<string, string>>,
  output: ProgramOutput = 'stdout',
): Promise<void> {
  const child = spawn(name!, args, {
    env: { ...process.env, ...env },
    stdio: ['ignore', DESCRIPTORS[output], 'inherit'],
  })
  return new Promise((resolve, reject) => {
    child.once('error', (error: NodeJS.ErrnoException) => {
      const reason = error.code === 'ENOENT' ? 'executable file not found in $PATH' : error.message
      reject(new ProgramError(`exec: ${JSON.stringify(name)}: ${reason}`))
    })
    child.once('exit', (code, signal) => {
      if (code === 0) resolve()
      else if (code === null) reject(new ProgramError(`signal: ${signal}`))
      else reject(new ProgramError(`exit status ${code}`, code))
    })
  })
}

const STDERR_CHARACTERS_MAX = 500

/**
 * Resolves when the program has ended with success. It has no input, and `env` is its whole environment. Of
 * its output, only the end of standard error is kept, for the error. `signal` kills it with its children.
 */
export async function runQuietly(
  [name, ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted()
  const detached = process.platform !== 'win32'
  const child = spawn(name!, args, { env, stdio: ['ignore', 'ignore', 'pipe'], detached, windowsHide: true })
  let stderr = ''
  child.stderr?.setEncoding('utf8').on('data', text => {
    stderr = (stderr + text).slice(-STDERR_CHARACTERS_MAX)
  })
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const fail = (reason: string) =>
    reject(new ProgramError(stderr.trim() ? `${reason} (${stderr.trim().replace(/\s+/g, ' ')})` : reason))
  const kill = () => {
    try {
      process.kill(detached ? -child.pid! : child.pid!, 'SIGKILL')
    } catch {
      // The program has not started, or has ended with all its children.
    }
  }
  const abort = () => {
    kill()
    fail(signal.reason.message)
  }
  signal.addEventListener('abort', abort)
  child.once('error', error => fail(error.message))
  // A child that outlives the program keeps the pipe open, and would delay the event `close`.
  child.once('exit', code => (code === 0 ? resolve() : kill()))
  child.once('close', (code, killer) => fail(killer ? `signal ${killer}` : `exit status ${code}`))
  return promise.finally(() => {
    signal.removeEventListener('abort', abort)
    child.stderr?.destroy()
  })
}

/** The exit code of shells for a program that cannot be started. */
const NOT_STARTED = 127

/**
 * Runs a program in the place of this one: with the same input and output, and with the signals that this
 * process gets. Returns its exit code, which after a signal is 128 plus its number. `env` is added to the
 * environment.
 */
export function runInForeground(
  [name, ...args]: readonly string[],
  env: Readonly<NodeJS.ProcessEnv>,
  output: ProgramOutput = 'stdout',
): Promise<number> {
  const child = spawn(name!, args, {
    env: { ...process.env, ...env },
    stdio: ['inherit', DESCRIPTORS[output], 'inherit'],
  })
  // A terminal sends Ctrl-C to the program too. Many programs skip their clean-up if it comes twice.
  const forward = (signal: NodeJS.Signals) =>
    (signal === 'SIGINT' && process.stdin.isTTY) || child.kill(signal)
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
  for (const signal of signals) process.on(signal, forward)
  return new Promise<number>((resolve, reject) => {
    child.once('error', (error: NodeJS.ErrnoException) => {
      const reason = error.code === 'ENOENT' ? 'program not found in PATH' : error.message
      reject(new ProgramError(`cannot run ${name}: ${reason}`, NOT_STARTED))
    })
    child.once('exit', (code, signal) => resolve(code ?? 128 + constants.signals[signal!]))
  }).finally(() => {
    for (const signal of signals) process.off(signal, forward)
  })
}
