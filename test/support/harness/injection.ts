/**
 * Makes some system calls of a running broker fail or take longer, with the program strace. A fault lasts
 * until its `end` method is called.
 */
import { readdir, readFile } from 'node:fs/promises'
import { launch, run, until } from './process.ts'

export const writeCalls = 'pwrite64,pwritev'
export const syncCalls = 'fdatasync,fsync'
export const readCalls = 'pread64,preadv'

export interface Fault {
  /**
   * The fault in strace's syntax, such as `fdatasync,fsync:error=EIO:when=10+`. Each thread counts its own
   * calls.
   */
  inject: string
  /** The files that the fault affects. By default, it affects all files. */
  paths?: readonly string[]
}

export interface Injection {
  /** Removes the fault. */
  end(): Promise<void>
}

/** Returns the reason why strace cannot be used here, or undefined if it can be used. */
export async function injectionObstacle(): Promise<string | undefined> {
  const probe = await run('strace', ['-qq', '-o', '/dev/null', 'true']).catch(() => undefined)
  return probe?.code === 0 ? undefined : 'strace is missing or may not trace'
}

export function straceArguments({ inject, paths = [] }: Fault): string[] {
  const calls = inject.slice(0, inject.indexOf(':'))
  const filter = ['-e', `trace=${calls}`, '-e', `inject=${inject}`]
  return ['-f', '-qq', '-o', '/dev/null', ...filter, ...paths.flatMap(path => ['-P', path])]
}

/** Starts a fault. Resolves when the fault affects every thread of the process. */
export async function injectFault(pid: number, fault: Fault, logFile: string): Promise<Injection> {
  const strace = launch('strace', [...straceArguments(fault), '-p', `${pid}`], logFile)
  await until('strace to have every thread', () => isTraced(pid, strace.pid), 10_000, 10)
  return {
    async end() {
      strace.kill('SIGTERM')
      await strace.ended
    },
  }
}

async function isTraced(pid: number, tracer: number): Promise<boolean> {
  const threads = await readdir(`/proc/${pid}/task`)
  const states = await Promise.all(
    threads.map(thread => readFile(`/proc/${pid}/task/${thread}/status`, 'utf8')),
  )
  return states.every(state => state.includes(`TracerPid:\t${tracer}\n`))
}
