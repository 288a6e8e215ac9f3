/** Tells Node from the runtimes that imitate it, and which user runs it. */

/** Bun and Deno have internals with the names of Node's, which need not behave the same. */
export function runsOnNode(): boolean {
  return runtimeName() === 'Node'
}

export function runtimeName(): 'Node' | 'Bun' | 'Deno' {
  return 'bun' in process.versions ? 'Bun' : 'deno' in process.versions ? 'Deno' : 'Node'
}

/** Returns the user id of this process, for messages. Undefined on Windows. */
export function processUserId(): number | undefined {
  return process.getuid?.()
}
