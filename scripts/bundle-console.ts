/**
 * Builds the console's page from `ui` into one flat folder:
 *
 *     index.html                       names the other files
 *     main-HASH.js, style-HASH.css     the frame, which every page needs
 *     PAGE-HASH.js                     one file for each page, loaded when the user opens it
 *     *.gz                             each file once more, so that the broker never compresses
 *
 * A name changes with the content, so browsers may keep all files but `index.html` for ever.
 */
import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { build, type OutputChunk, type RolldownOutput } from 'rolldown'

const ui = fileURLToPath(new URL('../ui', import.meta.url))
const read = (name: string) => readFileSync(join(ui, name), 'utf8')

export async function bundleConsole(folder: string): Promise<RolldownOutput> {
  const built = await build({
    cwd: ui,
    input: 'main.tsx',
    platform: 'browser',
    checks: { bundlerTimings: false },
    // The compiler's settings for the page extend those of the broker, which a build may not have.
    tsconfig: false,
    transform: { jsx: { runtime: 'automatic', importSource: 'preact' }, target: 'es2022' },
    write: false,
    output: {
      format: 'esm',
      minify: true,
      entryFileNames: '[name]-[hash].js',
      chunkFileNames: '[name]-[hash].js',
      codeSplitting: { groups: [{ name: 'frame', tags: ['$initial'] }] },
    },
  })
  const output = built.output as OutputChunk[]
  const files = new Map(output.map(({ fileName, code }) => [fileName, code]))
  const add = (name: string, text: string) => {
    const hash = createHash('sha256').update(text).digest('hex').slice(0, 8)
    const hashed = name.replace(extname(name), `-${hash}$&`)
    files.set(hashed, text)
    return hashed
  }
  const names: Record<string, string> = {
    'main.tsx': output.find(({ isEntry }) => isEntry)!.fileName,
    'style.css': add('style.css', styles()),
    'logo.svg': add('logo.svg', read('logo.svg')),
  }
  files.set(
    'index.html',
    read('index.html').replace(/"(main\.tsx|style\.css|logo\.svg)"/g, (_, name) => `"assets/${names[name]}"`),
  )
  mkdirSync(folder, { recursive: true })
  for (const [name, text] of files) {
    writeFileSync(join(folder, name), text)
    writeFileSync(join(folder, `${name}.gz`), gzipSync(text, { level: 9 }))
  }
  return built
}

/** Joins the general styles and, after them, those of the parts and the pages. */
function styles(): string {
  const inFolder = (folder: string) =>
    readdirSync(join(ui, folder), { recursive: true, encoding: 'utf8' })
      .filter(name => name.endsWith('.css'))
      .sort()
      .map(name => join(folder, name))
  const names = ['theme.css', 'style.css', ...inFolder('parts'), ...inFolder('pages')]
  const all = [read('../node_modules/uplot/dist/uPlot.min.css'), ...names.map(read)].join('\n')
  return all.replace(/\/\*[\s\S]*?\*\//g, '').replace(/\s*\n\s*/g, ' ')
}
