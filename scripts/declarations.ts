/**
 * Writes the type declarations of the package: one file for each entry point, and one for each part that
 * several of them share. They have only what the public types refer to, with its docstrings.
 *
 * tsc first writes a declaration file for every source file, into a temporary folder.
 */
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'
import { build, type Plugin } from 'rolldown'
import { dts } from 'rolldown-plugin-dts'
import { entryPoints } from './entry-points.ts'

const root = dirname(import.meta.dirname)

/** Finds the declarations of a source file. This is much faster than the plugin, which knows many layouts. */
const besideImporter: Plugin = {
  name: 'declarations of sources',
  resolveId: {
    order: 'pre',
    handler: (id, importer) => importer && join(dirname(importer), id.replace(/\.ts$/, '.d.ts')),
  },
}

/**
 * Writes the declarations into a folder. Throws if the sources have type errors, after tsc has printed them.
 */
export async function writeDeclarations(folder: string): Promise<void> {
  // pnpm puts the temporary folder into `node_modules`, which the set-up has just emptied.
  mkdirSync(tmpdir(), { recursive: true })
  const scratch = mkdtempSync(join(tmpdir(), 'loggerhead-declarations-'))
  try {
    const tsc = [
      join(root, 'node_modules/typescript/bin/tsc'),
      '-p',
      'tsconfig.build.json',
      '--outDir',
      scratch,
    ]
    if (spawnSync(process.execPath, tsc, { cwd: root, stdio: 'inherit' }).status !== 0)
      throw new Error('the sources have type errors')
    await build({
      cwd: scratch,
      checks: { bundlerTimings: false },
      input: Object.fromEntries(entryPoints.map(({ name }) => [`${name}.d`, join(scratch, `${name}.d.ts`)])),
      external: id => !id.startsWith('.') && !isAbsolute(id),
      plugins: [besideImporter, dts({ dtsInput: true, generator: 'oxc', tsconfig: false })],
      output: { dir: folder, chunkFileNames: 'parts/[name].js' },
    })
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}
