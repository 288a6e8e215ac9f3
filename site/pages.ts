/**
 * Turns the repository's Markdown into the pages of the site. The Markdown is written for GitHub, and
 * contains nothing that only the site understands.
 *
 * Invariants:
 * - A page has the path of its source, except that `README.md` becomes `index.md`.
 * - The site is self-contained: a link to an example leads to a page that shows its files.
 * - `docs/README.md` is the only list of pages. The sidebar is derived from it.
 */
import { globSync, readFileSync, statSync } from 'node:fs'
import { join, posix } from 'node:path'

const root = join(import.meta.dirname, '..')
const read = (path: string) => readFileSync(join(root, path), 'utf8')
const find = (...patterns: string[]) =>
  globSync(patterns, { cwd: root, exclude: ['**/node_modules'] })
    .map(path => path.replaceAll('\\', '/'))
    .sort()

/** A fenced code block, or the target of a relative link. Blocks are matched so that they stay unchanged. */
const BLOCK_OR_LINK = /^ *```.*?^ *```|(?<=\]\()(?![a-z]+:|#)[^)#\s]+/gms
const IMAGE = /\.(?:png|svg)$/

/** Returns the contents of the site's pages and images, by path. */
export function siteFiles(): Map<string, string | Buffer> {
  const files = new Map<string, string | Buffer>([['public/logo.svg', read('ui/logo.svg')]])
  const include = (path: string): string => {
    if (IMAGE.test(path)) {
      files.set(path, readFileSync(join(root, path)))
      return path
    }
    if (path.endsWith('.md')) return pageOf(path)
    const page = `${path.replaceAll('.', '-')}.md`
    files.set(page, listing(path))
    return page
  }
  for (const path of find('*.md', 'docs/**/*.md', 'examples/**/*.md')) {
    const folder = posix.dirname(path)
    const text = read(path)
      .replace(/^<!--.*-->$/gm, '')
      .replace(BLOCK_OR_LINK, match =>
        match.includes('```') ? match : `./${posix.relative(folder, include(posix.join(folder, match)))}`,
      )
    files.set(pageOf(path), text)
  }
  return files
}

/** Returns a group of links for each heading in `docs/README.md`, with the first link of each list item. */
export function sidebar(): { text: string; items: { text: string; link: string }[] }[] {
  const [, ...sections] = read('docs/README.md').split(/^## /m)
  return sections.map(section => ({
    text: section.slice(0, section.indexOf('\n')),
    items: Array.from(section.matchAll(/^ *- \[(.+?)\]\((.+?)\)/gm), ([, text, path]) => ({
      text: text!.replaceAll('`', ''),
      link: `/${pageOf(posix.join('docs', path!))}`,
    })),
  }))
}

function pageOf(path: string): string {
  return path.replace(/README\.md$/, 'index.md')
}

/** Returns a page that shows a file, or all files of a directory. */
function listing(path: string): string {
  const block = (file: string) => `\`\`\`\`${posix.extname(file).slice(1)}\n${read(file)}\`\`\`\`\n`
  const isFile = (file: string) => statSync(join(root, file)).isFile()
  const body = isFile(path)
    ? [block(path)]
    : find(`${path}/*`)
        .filter(isFile)
        .map(file => `## ${posix.basename(file)}\n\n${block(file)}`)
  return [`---\nsearch: false\n---\n\n# ${path}\n`, ...body].join('\n')
}
