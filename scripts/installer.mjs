/**
 * Runs `npm ci` for install-locked.mjs: `node scripts/installer.mjs FOLDER [FLAG…]`.
 *
 * Invariants:
 * - Only one npm works in a folder at a time. Each installer announces itself with a file `.installing-PID`,
 *   and proceeds only if it then sees no other. It is a process of its own, so that its file stays valid while
 *   npm runs, even if the caller is killed.
 * - The stamp exists only while the installation is complete.
 * - The user's settings for npm do not change what is installed.
 */
import { once } from 'node:events'
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { isInstalled, removeStamp, writeStamp } from './install-stamp.mjs'
import { startNpm } from './npm.mjs'

/** An installer renews its file every second. A process id alone says little after a reboot or in a container. */
const EXPIRY_MS = 10_000

const [folder, ...options] = process.argv.slice(2)
const ownName = `.installing-${process.pid}`
const announce = () => writeFileSync(join(folder, ownName), String(Date.now()))
const withdraw = () => rmSync(join(folder, ownName), { force: true })

try {
  await lock()
  process.once('exit', withdraw)
  setInterval(announce, 1_000).unref()
  if (!isInstalled(folder)) await install()
} catch (error) {
  const isReadOnly = ['EACCES', 'EPERM', 'EROFS'].includes(error.code)
  const remedy = isReadOnly ? '. Run `npm run setup` as the owner of the folder, or use a copy of it' : ''
  console.error(`cannot install the dependencies in ${folder}: ${error.message}${remedy}`)
  process.exitCode = 1
}

async function lock() {
  for (let attempt = 0; ; attempt++) {
    announce()
    const others = readdirSync(folder).filter(name => name.startsWith('.installing-') && name !== ownName)
    if (others.length === 0) return
    withdraw()
    if (attempt === 0) console.error('waiting for another installation in this folder')
    for (const path of others.map(name => join(folder, name))) {
      const renewedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now()
      if (Math.abs(Date.now() - renewedMs) > EXPIRY_MS) rmSync(path, { force: true })
    }
    await setTimeout(100 + Math.random() * 400)
  }
}

async function install() {
  const { allowScripts } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const flags = [
    ...['--include=dev', '--include=optional', '--include=peer', '--bin-links', '--no-engine-strict'],
    // An npm that has started this script passes on its own options, as those of `npm pack --dry-run`.
    ...['--no-dry-run', '--no-global', '--no-package-lock-only'],
    ...['--no-audit', '--no-fund', '--loglevel=error'],
    // The package `node` downloads its binary in an install script. A test checks that no other has a script.
    ...(allowScripts ? ['--no-ignore-scripts'] : []),
    ...options,
  ]
  // `npm ci` empties the folder first. Windows cannot delete a program that runs, such as this Node.
  const isInUse =
    process.platform === 'win32' && process.execPath.startsWith(join(folder, 'node_modules', sep))
  removeStamp(folder)
  const command = isInUse ? ['install', '--no-save'] : ['ci']
  const child = startNpm([...command, ...flags], { cwd: folder, stdio: 'inherit' })
  // After a signal, npm undoes its work. The next installer must wait for that too.
  let isInterrupted = false
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => {
      isInterrupted = true
    })
  const [code] = await once(child, 'exit')
  if (isInterrupted) throw new Error('it was interrupted')
  if (code !== 0) throw new Error('npm has failed; its message is above')
  writeStamp(folder)
}
