/**
 * Stores the faults that a test injects into a `MemoryDisk`. Each fault is a rule, which affects a limited
 * number of operations. An operation follows the first matching rule that has not reached its limit.
 */

export type DiskOperationKind =
  | 'open'
  | 'create'
  | 'read'
  | 'write'
  | 'sync'
  | 'truncate'
  | 'rename'
  | 'remove'
  | 'list'
  | 'makeDirectory'
  | 'removeDirectory'
  | 'syncDirectory'

export interface DiskFaultRule {
  on?: DiskOperationKind | readonly DiskOperationKind[]
  /**
   * Text that the path must contain, or a pattern that it must match. By default, the rule matches every
   * path.
   */
  path?: string | RegExp
  /** Number of matching operations that the rule ignores before it takes effect. */
  skip?: number
  /** Number of operations that the rule affects. The default is 1. */
  times?: number
  /**
   * Error code with which the operation fails, such as EIO or ENOSPC. Without a code, the operation does not
   * fail.
   */
  code?: string
  /**
   * For a read, the largest number of bytes that it returns. For a write that fails, the number of bytes that
   * are written before the failure.
   */
  bytes?: number
  /** Delays the operation until the returned promise resolves, to simulate a slow or stuck disk. */
  wait?: () => Promise<unknown>
}

export class DiskFaults {
  readonly #rules: { rule: DiskFaultRule; skip: number; left: number }[] = []

  /** Adds a fault rule, and returns a function that removes the rule. */
  add(rule: DiskFaultRule): () => void {
    const entry = { rule, skip: rule.skip ?? 0, left: rule.times ?? 1 }
    this.#rules.push(entry)
    return () => {
      entry.left = 0
    }
  }

  match(kind: DiskOperationKind, path: string): DiskFaultRule | undefined {
    for (const entry of this.#rules) {
      if (entry.left === 0 || !isMeant(entry.rule, kind, path)) continue
      if (entry.skip > 0) {
        entry.skip--
        continue
      }
      entry.left--
      return entry.rule
    }
    return undefined
  }
}

function isMeant(rule: DiskFaultRule, kind: DiskOperationKind, path: string): boolean {
  if (typeof rule.on === 'string' ? rule.on !== kind : rule.on && !rule.on.includes(kind)) return false
  if (rule.path === undefined) return true
  return typeof rule.path === 'string' ? path.includes(rule.path) : rule.path.test(path)
}

const TEXTS: Record<string, string> = {
  EBADF: 'bad file descriptor',
  EEXIST: 'file already exists',
  EAGAIN: 'resource temporarily unavailable',
  EIO: 'i/o error',
  EISDIR: 'illegal operation on a directory',
  ENOENT: 'no such file or directory',
  ENOSPC: 'no space left on device',
  ENOTDIR: 'not a directory',
  ENOTEMPTY: 'directory not empty',
}

/**
 * Returns an error with this code of the operating system. The error has the same properties as an error from
 * Node, and a similar message.
 */
export function systemError(code: string, operation: string, path: string): NodeJS.ErrnoException {
  const error: NodeJS.ErrnoException = new Error(
    `${code}: ${TEXTS[code] ?? 'failed'}, ${operation} '${path}'`,
  )
  error.code = code
  error.path = path
  return error
}
