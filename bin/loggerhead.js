#!/usr/bin/env node
// Starts the `loggerhead` command. In an installed package it runs `dist`, in a checkout a build of the
// current sources. This file uses only syntax that older versions of Node understand, so that they can still
// print which version is needed.
const wanted = [22, 22]
const found = process.versions.node.split('.').map(Number)
const isOlder = found[0] < wanted[0] || (found[0] === wanted[0] && found[1] < wanted[1])

// Bun and Deno report a version of Node too, but it does not say what they support.
if (isOlder && !process.versions.bun && !process.versions.deno) {
  console.error(`loggerhead needs Node ${wanted.join('.')} or newer; this is ${process.version}`)
  process.exitCode = 1
} else {
  run()
}

function run() {
  // Calls to the disk run in libuv's thread pool. The size of the pool is set here, because libuv reads it
  // only once, when it first uses the pool.
  if (!process.env.UV_THREADPOOL_SIZE) process.env.UV_THREADPOOL_SIZE = '8'
  const { enableCompileCache, flushCompileCache } = require('node:module')
  if (enableCompileCache) enableCompileCache() // Deno has a cache of its own
  // Node would keep the cache in memory until the process exits, and never write it if the process is killed.
  if (flushCompileCache) setTimeout(flushCompileCache, 1000).unref()
  const path = require('node:path')
  const { existsSync } = require('node:fs')
  const root = path.join(__dirname, '..')
  const source = path.join(root, 'src', 'cli', 'main.ts')
  const isCheckout = existsSync(source)
  // After `npm install -g .` in a clone of the repository, the command runs from this clone, and the
  // dependencies may not be installed yet.
  if (isCheckout && !existsSync(path.join(root, 'node_modules')) && !setUp(root)) return
  const mainIn = dist => path.join(dist, 'cli', 'main.js')
  let main = mainIn(path.join(root, 'dist'))
  if (isCheckout) {
    try {
      main = mainIn(require('../scripts/current-build.mjs').currentBuild())
    } catch (error) {
      console.error(
        `loggerhead: runs the sources, which is slower, because the build failed: ${error.message}`,
      )
      main = source
    }
  }
  import(require('node:url').pathToFileURL(main).href).then(cli => cli.run(process.argv.slice(2)))
}

/** Installs the dependencies, as `npm start` does. Returns false if the installation fails. */
function setUp(root) {
  const setup = require('node:path').join(root, 'scripts', 'setup.mjs')
  const { status } = require('node:child_process').spawnSync(process.execPath, [setup], { stdio: 'inherit' })
  if (status !== 0) process.exitCode = 1
  return status === 0
}
