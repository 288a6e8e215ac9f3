import { type Disk, hasCode, readWhole } from '../../../src/base/disk.ts'

/**
 * Returns the contents of all files below a folder, by path. Tests compare two such results to show that
 * nothing has changed. An empty folder appears as a path that ends in a slash.
 */
export async function contentsOf(disk: Disk, folder: string): Promise<Record<string, string>> {
  const contents: Record<string, string> = {}
  const names = await disk.list(folder)
  if (names.length === 0) contents[`${folder}/`] = ''
  for (const name of names) {
    const path = `${folder}/${name}`
    try {
      contents[path] = (await readWhole(disk, path)).toString('latin1')
    } catch (error) {
      if (!hasCode(error, 'EISDIR')) throw error
      Object.assign(contents, await contentsOf(disk, path))
    }
  }
  return contents
}

/** Returns the paths of the files below a folder that contain a text. */
export async function filesWith(text: string, disk: Disk, folder: string): Promise<string[]> {
  const contents = await contentsOf(disk, folder)
  return Object.keys(contents).filter(path => contents[path]!.includes(text))
}
