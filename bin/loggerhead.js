#!/usr/bin/env node
// Starts the `loggerhead` command. In an installed package it runs `dist`, in a checkout a build of the
// current sources. This file uses only syntax that older versions of Node understand, so that they can still
// print which version is needed.
const wanted = [26, 15]
const found = process.versions.node.split('.').map(Number)
const isOlder = found[0] < wanted[0] || (found[0] === wanted[0] && found[1] < wanted[1])

// Bun and Deno report a version of Node too, but it does not say what they support.
if (isOlder && !process.versions.bun && !process.versions.deno) {
  console.error(`loggerhead requires Node ${wanted.join('.')} or newer; this is ${process.version}`)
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
  if (isCheckout) require('../scripts/setup.ts')
  let dist = path.join(root, 'dist')
  if (isCheckout) {
    try {
      dist = require('../scripts/current-build.ts').currentBuild()
    } catch (error) {
      console.error(`loggerhead: the build failed, so running from source, which is slower: ${error.message}`)
      return runCommand(source)
    }
  }
  if (pinBuild(dist)) runCommand(path.join(dist, 'cli', 'main.js'))
}

function runCommand(main) {
  import(urlOf(main)).then(cli => cli.run(process.argv.slice(2)))
}

/** Lets the process keep its build if an upgrade replaces the files. Returns false if the build is unusable. */
function pinBuild(dist) {
  // Bun and Deno lack Node's module hooks.
  if (process.versions.bun || process.versions.deno) return true
  try {
    require(`${dist}/build-loader.js`).pinBuild(`${urlOf(dist)}/`)
    return true
  } catch (error) {
    console.error(`loggerhead: the installation in ${dist} is incomplete: ${error.message.split('\n')[0]}`)
    console.error(
      'Reinstall the package. Add `--ignore-scripts=false` to pack it, or to install it from git.',
    )
    process.exitCode = 1
    return false
  }
}

function urlOf(path) {
  return require('node:url').pathToFileURL(path).href
}
