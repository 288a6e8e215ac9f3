/** Checks the relative links of Markdown pages, in the repository or in an installed package. */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { anchorOf } from '../../../site/anchor.ts'

/** Returns `PAGE: LINK` for each link whose file or heading is missing. Pages are relative to `folder`. */
export function findDeadLinks(folder: string, pages: readonly string[]): string[] {
  const read = (path: string) => readFileSync(join(folder, path), 'utf8')
  return pages.flatMap(page =>
    Array.from(read(page).matchAll(/\]\((?!https?:)([^)\s]+)\)/g), ([, link]) => link!)
      .filter(link => {
        const [file, anchor] = link.split('#')
        const target = file === '' ? page : join(dirname(page), file!)
        if (!existsSync(join(folder, target))) return true
        return anchor !== undefined && !anchorsOf(read(target)).includes(anchor)
      })
      .map(link => `${page}: ${link}`),
  )
}

/** Returns the anchors that GitHub derives from the headings of a page. */
function anchorsOf(page: string): string[] {
  const prose = page.replace(/^ *```.*?^ *```/gms, '')
  return Array.from(prose.matchAll(/^#+ (.*)$/gm), ([, heading]) => anchorOf(heading!))
}
