import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Creates a temporary folder. Returns its path, and a function that removes the folder. */
export async function temporaryFolder(): Promise<{ folder: string; remove: () => Promise<void> }> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-crash-'))
  return { folder, remove: () => rm(folder, { recursive: true, force: true }) }
}
