/** Tells Node from the runtimes that imitate it. */

/** Bun and Deno have internals with the names of Node's, which need not behave the same. */
export function runsOnNode(): boolean {
  return !('bun' in process.versions || 'deno' in process.versions)
}
