import { ErrorCode } from '../../../src/protocol/errors.ts'
import { listFiles, SourceFile } from '../harness/source-files.ts'

/** The folders of `src` with code that can return an error code to a client. */
const FOLDERS = ['base', 'protocol', 'security', 'storage', 'cluster', 'coordinator', 'broker']
/** The files that list error codes. They also name codes that the broker never returns. */
const TABLES = ['src/protocol/errors.ts', 'src/broker/requests/error-depth.ts']
const NAME = /(\bcase |[=!]== )?(?:ErrorCode\.|')([A-Z][A-Z_]+)\b/g

/**
 * Returns the error codes that the broker can return to clients, each with the source files that contain its
 * name. Ignores places where the source only compares two codes.
 */
export function emittedErrors(): Map<string, string[]> {
  const found = new Map<string, string[]>()
  for (const path of FOLDERS.flatMap(folder => listFiles(`src/${folder}`))) {
    if (!path.endsWith('.ts') || TABLES.includes(path)) continue
    const file = new SourceFile(path)
    if (file.isTest) continue
    for (const [, comparison, name] of file.code.matchAll(NAME)) {
      if (comparison || name === 'NONE' || !(name! in ErrorCode)) continue
      found.set(name!, [...(found.get(name!) ?? []), path])
    }
  }
  return found
}
