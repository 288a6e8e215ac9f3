/** Loads libraries on first use, for callers that cannot wait for `import()`. */
import { createRequire } from 'node:module'

/** Returns a function that loads the library when it is first called. */
export function lazyLibrary<Library>(name: string): () => Library {
  let library: Library | undefined
  return () => (library ??= createRequire(import.meta.url)(name) as Library)
}
