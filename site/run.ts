/**
 * Builds the documentation site into `site/dist`. With `--serve`, it then serves the site on localhost.
 * `--base /PATH/` is for a site that is published below a path. A dead link fails the build.
 *
 * VitePress is installed into this directory on first use, so `npm start` never waits for it.
 */
import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { installLocked } from '../scripts/install-locked.ts'
import { siteFiles } from './pages.ts'

const folder = import.meta.dirname
const { values } = parseArgs({
  options: { serve: { type: 'boolean' }, base: { type: 'string', default: '/' } },
})

if (!installLocked(folder, 'site: installing VitePress (once)')) process.exit(1)

const pages = join(folder, '.build', 'pages')
rmSync(pages, { recursive: true, force: true })
for (const [path, contents] of siteFiles()) {
  mkdirSync(dirname(join(pages, path)), { recursive: true })
  writeFileSync(join(pages, path), contents)
}

runTool('vitepress', 'build')
// VitePress's own preview listens on all addresses.
if (values.serve) runTool('vite', 'preview', '--host', 'localhost')

function runTool(name: string, ...args: string[]): void {
  const command = [`node_modules/${name}/bin/${name}.js`, ...args, '--base', values.base]
  const { status } = spawnSync(process.execPath, command, { cwd: folder, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}
