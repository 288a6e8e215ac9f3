/** Takes the notes of a release from CHANGELOG.md. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { folder, root, version } from './release.ts'

export function writeNotes(): string {
  writeFileSync(join(folder, 'notes.md'), notesOf(readFileSync(join(root, 'CHANGELOG.md'), 'utf8'), version))
  return '.release/notes.md'
}

/**
 * Returns the newest section of a changelog without its heading. Throws unless the heading has the version
 * and a date. Links to files lead to the tag, as seen from the page of a release on GitHub.
 */
export function notesOf(changelog: string, version: string): string {
  const [, newest = ''] = changelog.split(/^## /m)
  const [heading = '', ...lines] = newest.split('\n')
  if (/^(\S+) \(\d{4}-\d\d-\d\d\)$/.exec(heading)?.[1] !== version)
    throw new Error(`CHANGELOG.md begins with "## ${heading}"; it must be "## ${version} (YYYY-MM-DD)"`)
  const notes = lines.join('\n').trim()
  return `${notes.replaceAll(/\]\((?!https?:|#)/g, `](../../blob/v${version}/`)}\n`
}
