/**
 * Protects loaded native addons from an upgrade. The system maps an addon's file into memory, so a process
 * crashes if `cp` overwrites that file, even with the same bytes. A private copy has no such risk.
 */
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'

/** Makes this thread load each further addon from a temporary copy, which is deleted at once. */
export function loadAddonsFromCopies(): void {
  // Windows does not let anybody overwrite a loaded library.
  if (process.platform === 'win32') return
  const { dlopen } = process
  process.dlopen = (module, path, ...flags) => {
    let folder: string | undefined
    try {
      folder = mkdtempSync(join(process.getBuiltinModule('node:os').tmpdir(), 'loggerhead-addon-'))
      const copy = join(folder, basename(path))
      copyFileSync(path, copy)
      dlopen(module, copy, ...flags)
    } catch {
      // The temporary folder may be read-only, full, or mounted with noexec.
      dlopen(module, path, ...flags)
    } finally {
      if (folder) rmSync(folder, { recursive: true, force: true })
    }
  }
}
