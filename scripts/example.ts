/**
 * Runs a program of `examples/`, as in `npm run example transaction`, or the tests of a project in
 * `examples/projects/`, as in `npm run example nestjs`. A further word names another script of the project,
 * as in `npm run example shop start`.
 *
 * The examples import `loggerhead` by its name. So the script copies the current build into their
 * `node_modules`, where Node and the test runners find it as they find an installed package.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, globSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { installConfluentBinding } from '../compat-tests/support/confluent-binding.ts'
import { currentBuild } from './current-build.ts'
import { installLocked } from './install-locked.ts'
import { npm } from './npm.ts'

const root = dirname(import.meta.dirname)
const folder = join(root, 'examples')
const projectsFolder = join(folder, 'projects')

const files = readdirSync(folder).filter(name => name.endsWith('.ts'))
const projects = globSync('*/package.json', { cwd: projectsFolder }).map(dirname).sort()
const nameOf = (file: string) => file.split('.')[0]
const chosen = [...files, ...projects].find(one => [one, nameOf(one)].includes(process.argv[2]))
if (!chosen) {
  console.error(`usage: npm run example NAME
The programs are: ${files.map(nameOf).join(', ')}
The projects are: ${projects.join(', ')}`)
  process.exit(2)
}

if (!installLocked(folder, 'examples: installing the clients (once)')) process.exit(1)
const installed = join(folder, 'node_modules', 'loggerhead')
rmSync(installed, { recursive: true, force: true })
cpSync(dirname(currentBuild()), installed, { recursive: true })

// kafkajs sets timers with negative delays, and Node warns of them.
process.env.NODE_OPTIONS = '--disable-warning=TimeoutNegativeWarning'
process.exitCode = (files.includes(chosen) ? runProgram(chosen) : await runProject(chosen)) ?? 1

function runProgram(file: string): number | null {
  const runner = file.endsWith('.test.ts') ? [join(root, 'node_modules', 'vitest', 'vitest.mjs'), 'run'] : []
  return spawnSync(process.execPath, [...runner, file], { cwd: folder, stdio: 'inherit' }).status
}

async function runProject(name: string, script = process.argv[3] ?? 'test'): Promise<number | null> {
  if (!installLocked(projectsFolder, 'examples: installing the projects (once)')) return 1
  const missing = name === 'confluent' && (await installConfluentBinding(projectsFolder))
  if (missing) {
    console.error(`Confluent's client cannot run here: ${missing}`)
    return 1
  }
  return npm(['run', script], { cwd: join(projectsFolder, name), stdio: 'inherit' }).status
}
