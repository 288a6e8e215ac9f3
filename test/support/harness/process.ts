/**
 * Runs the child processes of the suites. Some of them are short commands. Others keep running, and write
 * their output to a file.
 *
 * Invariant: when a test process ends, the processes that it has started end too. The only exception is a
 * test process that is ended by SIGKILL.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'

const children = new Set<ChildProcess>()

process.on('exit', () => {
  for (const child of children) signalTree(child, 'SIGKILL')
})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1))

/** Child processes that have their own process group. A signal to such a child goes to the whole group. */
const leaders = new WeakSet<ChildProcess>()

function signalTree(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined) return
  try {
    process.kill(leaders.has(child) ? -child.pid : child.pid, signal)
  } catch {
    // The process has already ended.
  }
}

export interface Finished {
  /**
   * Exit code of the process. It is −1 if the process was ended by a signal, for example because of
   * `timeoutMs`.
   */
  code: number
  stdout: string
  stderr: string
}

export interface RunOptions {
  input?: string | Buffer
  timeoutMs?: number
  cwd?: string
  env?: NodeJS.ProcessEnv
}

/**
 * Runs a command, and resolves when it has ended, whatever its exit code. Rejects if the command does not
 * exist.
 */
export function run(
  command: string,
  args: readonly string[],
  { input, timeoutMs = 60_000, ...options }: RunOptions = {},
): Promise<Finished> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'pipe'], ...options })
    children.add(child)
    let stdout = ''
    let stderr = ''
    const deadline = setTimeout(() => {
      stderr += `\nended after ${timeoutMs} ms`
      child.kill('SIGKILL')
    }, timeoutMs)
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text))
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text))
    // Ignores errors, because a command may end without reading its input.
    child.stdin.on('error', () => {})
    child.stdin.end(input)
    const settled = () => {
      clearTimeout(deadline)
      children.delete(child)
    }
    child.on('error', error => {
      settled()
      reject(error)
    })
    child.on('close', code => {
      settled()
      resolve({ code: code ?? -1, stdout, stderr })
    })
  })
}

/** Runs a command that must succeed, and returns its standard output. */
export async function runOrThrow(
  command: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const { code, stdout, stderr } = await run(command, args, options)
  if (code !== 0) throw new Error(`${command} ${args.join(' ')}: exit ${code}\n${stderr}\n${stdout}`)
  return stdout
}

export interface Launched {
  readonly pid: number
  /** Resolves with the exit code when the process has ended, or with −1 if a signal has ended it. */
  readonly ended: Promise<number>
  readonly isRunning: boolean
  kill(signal: NodeJS.Signals): void
}

/** Starts a long-running process in its own process group. Its output is appended to a file. */
export function launch(
  command: string,
  args: readonly string[],
  logFile: string,
  options: { cwd?: string; env?: NodeJS.ProcessEnv } = {},
): Launched {
  const log = openSync(logFile, 'a')
  const child = spawn(command, args, { stdio: ['ignore', log, log], detached: true, ...options })
  leaders.add(child)
  closeSync(log)
  return follow(child)
}

/**
 * Starts a process, and calls `onLine` with each line of its standard output. Its standard error is appended
 * to a file. Lines may still arrive after `ended` has resolved. `drained` resolves after the last line.
 */
export function launchLines(
  command: string,
  args: readonly string[],
  logFile: string,
  onLine: (line: string) => void,
): Launched & { write(text: string): void; end(): void; drained: Promise<void> } {
  const log = openSync(logFile, 'a')
  const child = spawn(command, args, { stdio: ['pipe', 'pipe', log] })
  closeSync(log)
  const drained = new Promise<void>(resolve => child.stdout!.on('close', resolve))
  let partial = ''
  child.stdout!.setEncoding('utf8').on('data', (text: string) => {
    const lines = (partial + text).split('\n')
    partial = lines.pop()!
    for (const line of lines) onLine(line)
  })
  child.stdin!.on('error', () => {})
  return Object.assign(follow(child), {
    write: (text: string) => void child.stdin!.write(text),
    end: () => void child.stdin!.end(),
    drained,
  })
}

function follow(child: ChildProcess): Launched {
  children.add(child)
  let isRunning = true
  const ended = new Promise<number>((resolve, reject) => {
    child.on('error', reject)
    child.on('exit', code => {
      isRunning = false
      children.delete(child)
      resolve(code ?? -1)
    })
  })
  ended.catch(() => {})
  return {
    pid: child.pid ?? -1,
    ended,
    get isRunning() {
      return isRunning
    },
    kill: signal => signalTree(child, signal),
  }
}

/**
 * The ports from which `freePort` chooses. Linux uses higher ones for outgoing connections. One of these
 * could take the port of a broker while the broker restarts. `start --port 0` also chooses higher ones.
 */
const ports = { first: 11_000, end: 25_000 }

/** Returns a free TCP port of the loopback address, which no other call returns while this process lives. */
export const freePort = (): Promise<number> => freePorts([0])

/** Like `freePort`, but reserves the ports at all these distances from the one that it returns. */
export async function freePorts(distances: readonly number[]): Promise<number> {
  for (;;) {
    const first = randomInt(ports.first, ports.end - Math.max(...distances))
    const isOurs = async (port: number) => (await reserve(port)) && isFree(port)
    if ((await Promise.all(distances.map(distance => isOurs(first + distance)))).every(Boolean)) return first
  }
}

/**
 * A broker may listen only seconds after its port was chosen, and test files run in several processes. So the
 * UDP port with the same number serves as a lock, which the operating system releases with the process.
 */
function reserve(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = createSocket('udp4').unref()
    socket.on('error', () => socket.close(() => resolve(false)))
    socket.bind(port, '127.0.0.1', () => resolve(true))
  })
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer()
    server.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(false)
      else reject(error)
    })
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}

export function lastLines(file: string, count = 15): string {
  try {
    return readFileSync(file, 'utf8').trimEnd().split('\n').slice(-count).join('\n')
  } catch {
    return '(no log)'
  }
}

export const sleep = (ms: number) => new Promise<void>(resolve => setTimeout(resolve, ms))

/**
 * Calls `condition` repeatedly until it returns a value other than undefined, null or false. Returns this
 * value.
 */
export async function until<T>(
  what: string,
  condition: () => T | Promise<T>,
  timeoutMs = 30_000,
  everyMs = 50,
): Promise<NonNullable<Exclude<T, false>>> {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    const value = await condition()
    if (value !== undefined && value !== null && value !== false)
      return value as NonNullable<Exclude<T, false>>
    if (performance.now() > deadline) throw new Error(`waited ${timeoutMs} ms without success for: ${what}`)
    await sleep(everyMs)
  }
}
