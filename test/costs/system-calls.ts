/**
 * Counts the system calls and syncs in the output of strace.
 *
 * Only calls on files and sockets count. How often threads wait for each other, wake each other up and map
 * memory depends on the scheduler, and not on the code.
 */

/** With these options, strace writes each call in one line, with the path of each file descriptor. */
export const straceOptions = [
  ...['--follow-forks', '--seccomp-bpf', '--quiet=all', '--signal=none', '--status=successful,failed'],
  ...['--decode-fds=path', '--string-limit=0', '--trace=%desc,%file,%network'],
]

const CALL = /^\d+ +(\w+)\((\d+<[^>]*>)?/
const SYNC = /^(?:fsync|fdatasync|sync_file_range|syncfs)$/

/** Returns the numbers of calls and syncs in a trace. A write to a file with `O_DSYNC` is a sync too. */
export function countCalls(trace: string): { systemCalls: number; syncs: number } {
  const counts = { systemCalls: 0, syncs: 0 }
  const syncedFiles = new Set<string>()
  for (const line of trace.split('\n')) {
    const [, name, file = ''] = CALL.exec(line) ?? []
    if (!name || name === 'mmap' || file.includes('<anon_inode:')) continue
    counts.systemCalls++
    if (SYNC.test(name) || (name.includes('write') && syncedFiles.has(numberOf(file)))) counts.syncs++
    else if (name === 'close') syncedFiles.delete(numberOf(file))
    else if (/\bO_D?SYNC\b/.test(line)) syncedFiles.add(numberOf(line.split(' = ').at(-1)!))
  }
  return counts
}

const numberOf = (file: string) => file.slice(0, file.indexOf('<'))
