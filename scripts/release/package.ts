/** Packs the package, and checks the packed file: with two linters, and by installing and loading it. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { entryPoints } from '../entry-points.ts'
import { installLocked } from '../install-locked.ts'
import { folder, outputOf, root, version } from './release.ts'

const tools = join(root, 'test', 'package-tools')
const tool = (path: string) => join(tools, 'node_modules', path)

export function buildPackage(): string {
  if (!installLocked(tools, 'release: installing tools (once)'))
    throw new Error('the tools could not be installed')
  outputOf('npm', ['pack', '--no-ignore-scripts', '--pack-destination', folder])
  const tarball = join(folder, `loggerhead-${version}.tgz`)
  lint(tarball)
  const project = mkdtempSync(join(tmpdir(), 'loggerhead-release-'))
  try {
    writeFileSync(join(project, 'package.json'), '{ "private": true }')
    outputOf('npm', ['install', '--prefer-offline', '--no-audit', tarball], { cwd: project })
    symlinkSync(join(root, 'node_modules', 'vitest'), join(project, 'node_modules', 'vitest'), 'junction')
    loadEverything(project)
  } finally {
    rmSync(project, { recursive: true, force: true })
  }
  return `.release/${basename(tarball)}`
}

function lint(tarball: string): void {
  outputOf(process.execPath, [tool('publint/src/cli.js'), 'run', '--strict', tarball])
  const attw = [tool('@arethetypeswrong/cli/dist/index.js'), tarball, '--format', 'ascii']
  for (const [hasCommonjs, some] of Map.groupBy(entryPoints, entry => entry.hasCommonjs)) {
    const excused = hasCommonjs ? [] : ['--ignore-rules', 'cjs-resolves-to-esm']
    const specifiers = some.map(({ specifier }) => specifier)
    outputOf(process.execPath, [...attw, ...excused, '--entrypoints', ...specifiers])
  }
}

/** Throws unless each entry point loads on this Node. */
function loadEverything(cwd: string): void {
  const ways = entryPoints.flatMap(({ specifier, hasCommonjs }) =>
    (hasCommonjs ? ['import', 'require'] : ['import']).map(load => ['--eval', `${load}('${specifier}')`]),
  )
  for (const args of [...ways, ['node_modules/loggerhead/bin/loggerhead.js', '--version']]) {
    // `loggerhead/vitest` loads only inside vitest, where test/repository/package.test.ts tries it.
    if (!args[1]!.includes('/vitest')) outputOf(process.execPath, args, { cwd })
  }
}
