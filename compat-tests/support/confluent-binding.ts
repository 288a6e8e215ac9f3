/**
 * Provides the native binding of Confluent's client, @confluentinc/kafka-javascript, which was installed
 * without its install script. The binding is Confluent's prebuilt one. If that cannot be downloaded,
 * micromamba installs librdkafka from conda-forge, and the binding is compiled against it in some seconds.
 *
 * Invariant: the user's cache folder keeps one binding for each version of the client and each ABI of Node.
 */
import { existsSync, globSync } from 'node:fs'
import { copyFile, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'

const librdkafkaVersion = '2.14.1'
const fileName = 'confluent-kafka-javascript.node'
const abi = `node-v${process.versions.modules}-${process.platform}-${process.arch}`
const timeoutMs = 300_000

/**
 * Adds the binding for this Node to the client in the `node_modules` of `folder`. Returns the reason if this
 * machine can neither download nor compile it. Import the client only afterwards.
 */
export async function installConfluentBinding(folder: string): Promise<string | undefined> {
  const client = join(folder, 'node_modules', '@confluentinc', 'kafka-javascript')
  const require = createRequire(join(client, 'package.json'))
  const cached = join(cacheFolder, `confluent-${require('./package.json').version}-${abi}.node`)
  try {
    await ensureCached(cached, partial =>
      download(client, require, partial).catch(() => compile(client, require, partial)),
    )
  } catch (error) {
    return `its binding cannot be downloaded, and compiling it with micromamba and c++ failed: ${error}`
  }
  // The client also looks in this folder, in which the bindings for several versions of Node can coexist.
  await ensureCached(join(client, 'lib', 'binding', abi, fileName), partial => copyFile(cached, partial))
  return undefined
}

async function download(client: string, require: NodeJS.Require, target: string): Promise<void> {
  const installer = require.resolve('@mapbox/node-pre-gyp/bin/node-pre-gyp')
  await runOrThrow(process.execPath, [installer, 'install'], { cwd: client, timeoutMs })
  await copyFile(join(client, 'build', 'Release', fileName), target)
  // The client would prefer this folder, whatever the version of Node.
  await rm(join(client, 'build'), { recursive: true })
}

async function compile(client: string, require: NodeJS.Require, target: string): Promise<void> {
  const library = join(cacheFolder, `librdkafka-${librdkafkaVersion}`)
  await ensureCached(library, partial => {
    const options = ['-y', '-q', '-p', partial, '-c', 'conda-forge']
    return runOrThrow('micromamba', ['create', ...options, `librdkafka=${librdkafkaVersion}`], { timeoutMs })
  })
  // As one unit, the sources parse V8's headers only once. The others use the templates of common.cc.
  const sources = new Set(['common.cc', ...globSync('*.cc', { cwd: join(client, 'src') })])
  const input = Array.from(sources, name => `#include "src/${name}"\n`).join('')
  const headers = [client, dirname(require.resolve('nan')), nodeHeaders(), `${library}/include/librdkafka`]
  const compiling = ['-std=c++20', '-w', '-fPIC', ...headers.map(path => `-I${path}`), '-x', 'c++', '-']
  const linking = ['-shared', `-L${library}/lib`, `-Wl,-rpath,${library}/lib`, '-lrdkafka', '-lrdkafka++']
  await runOrThrow('c++', [...compiling, ...linking, '-o', target], { input, timeoutMs })
}

/** Returns the folder with the headers of this Node. npm's package `node` has them in a dependency. */
function nodeHeaders(): string {
  const home = dirname(dirname(process.execPath))
  const dependency = join(home, 'node_modules', `node-${process.platform}-${process.arch}`)
  return join(existsSync(dependency) ? dependency : home, 'include', 'node')
}
