/** Loads libraries on first use, for callers that cannot wait for `import()`. */
import { createRequire } from 'node:module'

const loaders = new Set<() => unknown>()

/** Returns a function that loads the library when it is first called. */
export function lazyLibrary<Library>(name: string): () => Library {
  let library: Library | undefined
  const load = () => (library ??= createRequire(import.meta.url)(name) as Library)
  loaders.add(load)
  return load
}

/** Loads the libraries of all modules that are loaded, before the process loses its access to them. */
export function loadLazyLibraries(): void {
  for (const load of loaders)
    try {
      load()
    } catch {
      // The first use reports this, or does without the library.
    }
}
