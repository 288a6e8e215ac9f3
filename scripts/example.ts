/**
 * Runs a program of `examples/`, as in `npm run example transaction`.
 *
 * The examples import `loggerhead` by its name. So the script copies the current build into their
 * `node_modules`, where Node and vitest find it as they find an installed package.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { currentBuild } from './current-build.mjs'
import { installLocked } from './install-locked.mjs'

const root = dirname(import.meta.dirname)
const folder = join(root, 'examples')

const files = readdirSync(folder).filter(name => name.endsWith('.ts'))
const nameOf = (file: string) => file.split('.')[0]
const file = files.find(one => [one, nameOf(one)].includes(process.argv[2]))
if (!file) {
  console.error(`usage: npm run example NAME\nThe examples are: ${files.map(nameOf).join(', ')}`)
  process.exit(2)
}

if (!installLocked(folder, 'examples: installing kafkajs (once)')) process.exit(1)
const installed = join(folder, 'node_modules', 'loggerhead')
rmSync(installed, { recursive: true, force: true })
cpSync(dirname(currentBuild()), installed, { recursive: true })

const runner = file.endsWith('.test.ts') ? [join(root, 'node_modules', 'vitest', 'vitest.mjs'), 'run'] : []
// kafkajs sets timers with negative delays, and Node warns of them.
const env = { ...process.env, NODE_OPTIONS: '--disable-warning=TimeoutNegativeWarning' }
const { status } = spawnSync(process.execPath, [...runner, file], { cwd: folder, env, stdio: 'inherit' })
process.exitCode = status ?? 1
