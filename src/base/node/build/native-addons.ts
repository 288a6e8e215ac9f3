/**
 * Protects loaded native addons from an upgrade. The system maps an addon's file into memory, so a process
 * crashes if `cp` overwrites that file, even with the same bytes. A private copy has no such risk.
 *
 * Invariant: all threads of a process share one copy of an addon. A copy is never unloaded and keeps 2.5 MiB,
 * and a broker may start a thread every minute.
 */
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

type Dlopen = typeof process.dlopen

/** RTLD_LAZY | RTLD_NOLOAD. Node has no constant for the second. */
const ONLY_IF_LOADED = 1 | (process.platform === 'darwin' ? 0x10 : 4)

/** Makes this thread load each further addon from a temporary copy, which is deleted at once. */
export function loadAddonsFromCopies(): void {
  // Windows does not let anybody overwrite a loaded library.
  if (process.platform === 'win32') return
  const { dlopen } = process
  process.dlopen = (module, path, ...flags) => {
    try {
      loadCopy(dlopen, module, path, ...flags)
    } catch {
      // The temporary folder may be read-only, full, or mounted with noexec.
      dlopen(module, path, ...flags)
    }
  }
}

function loadCopy(dlopen: Dlopen, ...[module, path, ...flags]: Parameters<Dlopen>): void {
  const temporary = process.getBuiltinModule('node:os').tmpdir()
  const folder = join(temporary, `loggerhead-addon-${process.pid}-${basename(path)}`)
  const copy = join(folder, path) // two addons may have the same name
  try {
    // The loader knows a library by its path, even after the file is gone. Another user may have guessed the
    // path, so no file there is ever used.
    if (!existsSync(copy)) {
      dlopen(module, copy, ONLY_IF_LOADED)
      return
    }
  } catch (error) {
    // musl looks for the file, and so cannot find the copy again.
    if (process.platform === 'linux' && readFileSync('/proc/self/maps', 'utf8').includes(copy)) throw error
  }
  mkdirSync(folder, { mode: 0o700 })
  try {
    mkdirSync(dirname(copy), { recursive: true })
    copyFileSync(path, copy)
    dlopen(module, copy, ...flags)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
