/**
 * Joins the sources into a few files. Otherwise Node would spend half of the startup time on finding, reading
 * and linking some three hundred modules. The code keeps its names and lines, so stack traces and profiles
 * remain readable. This script does not check types and leaves the type declarations to declarations.ts.
 *
 * There is one file for the code that every broker loads, one for the default engine for groups, one for the
 * code that all commands share, one for the code that the cluster commands share, and one for embedded
 * brokers. Modules that are loaded on demand (the commands, the memory disk, messages without a handler, the
 * metrics, the connections between brokers) have their own files. The worker program has its own file too,
 * because it needs little of the other code.
 *
 * The name of each part has a hash of its code and its imports. So a process that has not pinned its build,
 * such as an application with an embedded broker, cannot load a part of another version after an upgrade.
 *
 * The entry points are also built as CommonJS, for loaders that cannot `require` ES modules,
 * such as jest's. Node itself always loads the ES modules, so a process never has two copies of the code.
 * Both builds use the same worker program.
 */
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  type BuildOptions,
  build,
  type ChunkingContext,
  type InputOptions,
  type OutputChunk,
  type Plugin,
  type RolldownOutput,
} from 'rolldown'
import { writeArchive } from './build-archive.ts'
import { bundleConsole } from './bundle-console.ts'
import { describeBundledPackages } from './bundled-packages.ts'
import { sourcesIn } from './current-build.ts'
import { entryPoints, programs, standalonePrograms } from './entry-points.ts'

const root = dirname(import.meta.dirname)
const { version, dependencies, peerDependencies } = JSON.parse(
  readFileSync(join(root, 'package.json'), 'utf8'),
)
const libraries = Object.keys({ ...dependencies, ...peerDependencies })
const belongsTo = (names: string[], id: string) =>
  names.some(name => id === name || id.startsWith(`${name}/`))

/** These libraries have only ES modules, so the CommonJS files contain converted copies of them. */
const esmOnly = ['@peculiar', '@rgrove', 'cross-spawn', 'jose']

const isLibrary = (id: string) => belongsTo(libraries, id)

const options: InputOptions = {
  cwd: root,
  platform: 'node',
  external: isLibrary,
  // A busy machine must not fail the build with a warning that the plugin was slow.
  checks: { bundlerTimings: false },
  // A warning points at a mistake in the sources, such as an import on demand that cannot save anything.
  onLog(level, log) {
    if (level === 'warn') throw new Error(log.message)
  },
}

/**
 * V8 keeps the text of each file in memory, with two bytes for each character unless all of them are Latin-1.
 * So the files have only ASCII, and no comments but those that name the source files.
 */
const lean = {
  comments: false,
  minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
}

/**
 * The modules that a broker loads at every start. The file for the broker contains them and all their static
 * imports.
 */
const brokerEntries = [
  'broker/broker.ts',
  'server/served-broker.ts',
  'services/catalogue.ts',
  'settings/load.ts',
  'base/logger.ts',
  'base/node/node-world.ts',
].map(name => join(root, 'src', name))

/** The default storage engine for consumer groups. A broker without consumer groups does not load it. */
const engine = join(root, 'src', 'storage', 'lsm', 'lsm.ts')
const otherEngine = join(root, 'src', 'storage', 'btree', 'btree.ts')

/**
 * The entry point of an embedded store. One file contains what the store and its engines need and the broker
 * needs too. So a program with a store does not load the broker.
 */
const store = join(root, 'src', 'store.ts')

/**
 * The entry point of queues. One file has what it shares with the store, one what it shares with the broker,
 * and one the Kafka client. So a worker loads neither the store nor the broker, and these do not load the
 * client.
 */
const queue = join(root, 'src', 'queue.ts')
/** These modules stay in the entry point. In the client's file, they would make each command load croner. */
const queueFolder = join(root, 'src', 'client', 'queue')

/**
 * The modules of `createBroker` and `createCluster`. One file contains both, because they share most code.
 */
const embedded = ['embedded-broker.ts', 'embedded-cluster.ts'].map(name =>
  join(root, 'src', 'embedded', name),
)

/** The code that a broker loads only if it belongs to a cluster. */
const quorum = join(root, 'src', 'cluster', 'quorum-parts.ts')

const errors = ['protocol', 'kv'].map(name => join(root, 'src', name, 'errors.ts'))

/** The modules that call a broker in another thread or process. Their thread does not load the broker. */
const caller = ['embedded/remote/remote-brokers.ts', 'base/node/threads/blocking-channel.ts'].map(name =>
  join(root, 'src', name),
)

const main = join(root, 'src', 'cli', 'main.ts')

const start = ['commands/start.ts', 'local-cluster/cluster-folder.ts'].map(name =>
  join(root, 'src', 'cli', name),
)

/** The commands that talk to a cluster. One file contains the modules that these commands share. */
const clusterCommands = ['topic', 'produce', 'consume', 'group', 'cluster', 'quota'].map(name =>
  join(root, 'src', 'cli', 'commands', `${name}.ts`),
)

const sourcesOf = (names: string[]) => Object.fromEntries(names.map(name => [name, `src/${name}.ts`]))
const imported = entryPoints.map(({ name }) => name)
const required = entryPoints.filter(({ hasCommonjs }) => hasCommonjs).map(({ name }) => name)

/**
 * Returns the type declarations of an entry point for programs that use `require`. These declarations refer
 * to the types of the ES modules. A class is a value and a type.
 */
function commonjsTypes({ name, exports }: OutputChunk): string {
  const [place, options] = [`'../${name}.js'`, `with: { 'resolution-mode': 'import' }`]
  const lines = exports.flatMap(value => {
    const imported = `import(${place}, { ${options} }).${value}`
    if (value === 'default') return [`declare const main: typeof ${imported}`, 'export default main']
    const declared = `export declare const ${value}: typeof ${imported}`
    const parameters = value.endsWith('Level') ? '<K = string, V = string>' : ''
    const type = `export type ${value}${parameters} = ${imported}${parameters && '<K, V>'}`
    return /^[A-Z]/.test(value) ? [declared, type] : [declared]
  })
  return [`export type * from ${place} ${options.replace('with:', 'with')}`, ...lines, ''].join('\n')
}

/**
 * Keeps what a test does to jest's module registry away from the CommonJS files.
 *
 * - After `jest.resetModules()`, a file that is loaded on demand would get second copies of the other files,
 *   whose classes match no existing object. So each realm keeps its files in a registry of our own.
 * - `jest.mock('fs')` replaces what `require` returns, but not what `process.getBuiltinModule` returns.
 */
const beyondModuleMocks: Plugin = {
  name: 'beyond-module-mocks',
  renderChunk: code =>
    code
      .replaceAll(/\brequire\(("node:[\w/]+")\)/g, 'process.getBuiltinModule($1)')
      .replaceAll(
        /\brequire\(("\.\/[^"/]+")\)/g,
        '((globalThis[Symbol.for(__dirname)] ??= {})[$1] ??= require($1))',
      ),
}

/**
 * Takes Node's modules as `require` would. An `import` reads every export of a module, and so makes Node load
 * the parts that it would otherwise put off, such as the streams and promises of `node:fs`.
 */
const lazyBuiltins: Plugin = {
  name: 'lazy-builtins',
  renderChunk: code =>
    code.replaceAll(/^import (?:\* as (\S+)|(\{.*\})) from ("node:[\w/]+");$/gm, (_, all, some, name) => {
      return `const ${all ?? some.replaceAll(' as ', ': ')} = process.getBuiltinModule(${name});`
    }),
}

/** A hash of the code. With it, a thread recognises that it belongs to another build than its process. */
const buildId = [join(root, 'package.json'), ...sourcesIn(join(root, 'src')).sort()]
  .reduce((hash, path) => hash.update(readFileSync(path)), createHash('sha256'))
  .digest('hex')
  .slice(0, 16)

/** The sources import package.json only for the version. A build must not carry the rest of it. */
const onlyVersion: Plugin = {
  name: 'only-version',
  load: {
    filter: { id: /package\.json$/ },
    handler: id => (id === join(root, 'package.json') ? JSON.stringify({ version, buildId }) : null),
  },
}

/** asn1js has only ES modules too. Its copy is a file of its own, because it is loaded by its name. */
const withAsn1Copy: Plugin = {
  name: 'with-asn1-copy',
  renderChunk: code => code.replaceAll('("asn1js")', '("./asn1js.cjs")'),
}

function bundleAsn1Copy(folder: string): Promise<RolldownOutput> {
  const output = {
    file: join(folder, 'commonjs', 'asn1js.cjs'),
    format: 'cjs',
    strict: true,
    ...lean,
  } as const
  return build({ ...options, input: fileURLToPath(import.meta.resolve('asn1js')), output })
}

export async function bundle(folder: string): Promise<void> {
  const modules: BuildOptions = {
    input: sourcesOf([...imported, ...programs]),
    output: {
      dir: folder,
      format: 'esm',
      chunkFileNames: 'parts/[name].[hash].js',
      plugins: [lazyBuiltins],
    },
  }
  const commonjs: BuildOptions = {
    input: sourcesOf(required),
    external: id => isLibrary(id) && !belongsTo(esmOnly, id),
    output: {
      dir: join(folder, 'commonjs'),
      format: 'cjs',
      strict: true,
      exports: 'named',
      entryFileNames: '[name].cjs',
      // Puts all files into the folder `commonjs`, without subfolders. Each file looks for the worker program
      // in the parent of its own folder, and would not find it from a subfolder.
      chunkFileNames: '[name].[hash].cjs',
      // jest supports `import()` only if Node runs with `--experimental-vm-modules`.
      dynamicImportInCjs: false,
      plugins: [beyondModuleMocks, withAsn1Copy],
    },
  }
  const builds = await Promise.all([
    bundlePackage(commonjs),
    bundleAsn1Copy(folder),
    bundlePackage(modules),
    ...standalonePrograms.map(name => bundleAlone(name, folder)),
    bundleConsole(join(folder, 'console')),
  ])
  const copied = builds.flatMap(chunksOf).flatMap(({ moduleIds }) => moduleIds)
  describeBundledPackages(root, folder, copied)
  for (const chunk of chunksOf(builds[0]).filter(({ isEntry, name }) => isEntry && required.includes(name)))
    writeFileSync(join(folder, 'commonjs', `${chunk.name}.d.cts`), commonjsTypes(chunk))
  writeArchive(folder, dependencies)
}

const chunksOf = ({ output }: RolldownOutput) => output.filter(file => file.type === 'chunk')

function bundleAlone(name: string, folder: string): Promise<RolldownOutput> {
  return build({
    ...options,
    input: sourcesOf([name]),
    plugins: [onlyVersion],
    output: { dir: folder, format: 'esm', codeSplitting: false, plugins: [lazyBuiltins], ...lean },
  })
}

function bundlePackage({ output, ...inputs }: BuildOptions): Promise<RolldownOutput> {
  let ofStore: Set<string> | undefined
  let ofEngines: Set<string> | undefined
  let ofQueue: Set<string> | undefined
  let ofBroker: Set<string> | undefined
  let ofEngine: Set<string> | undefined
  let ofMain: Set<string> | undefined
  let ofStart: Set<string> | undefined
  let ofCluster: Set<string> | undefined
  let ofEmbedded: Set<string> | undefined
  let ofCaller: Set<string> | undefined
  let ofNodes: Set<string> | undefined
  return build({
    ...options,
    ...inputs,
    plugins: [onlyVersion],
    output: {
      ...output,
      ...lean,
      codeSplitting: {
        groups: [
          // `loggerhead` exports these classes. In a larger file, they would slow down its import.
          { name: 'errors', test: id => errors.includes(id) },
          {
            debugName: 'what a client shares with the store',
            name(id, graph) {
              ofQueue ??= reachable([queue], graph)
              ofStore ??= reachable([store], graph)
              ofEngines ??= reachable([engine, otherEngine], graph)
              ofCaller ??= reachable(caller, graph)
              const isShared = [ofStore, ofEngines, ofCaller].some(modules => modules.has(id))
              return isShared && ofQueue.has(id) ? 'core' : null
            },
          },
          {
            debugName: 'base',
            name(id, graph) {
              ofStore ??= reachable([store], graph)
              ofEngines ??= reachable([engine, otherEngine], graph)
              ofBroker ??= reachable(brokerEntries, graph)
              ofCaller ??= reachable(caller, graph)
              const isShared =
                ofStore.has(id) || ((ofEngines.has(id) || ofCaller.has(id)) && ofBroker.has(id))
              return isShared && id !== store ? 'base' : null
            },
          },
          {
            debugName: 'what a client shares with the broker',
            name(id, graph) {
              ofQueue ??= reachable([queue], graph)
              ofBroker ??= reachable(brokerEntries, graph)
              ofStart ??= reachable(start, graph)
              ofEmbedded ??= reachable(embedded, graph)
              const isShared = [ofBroker, ofStart, ofEmbedded].some(modules => modules.has(id))
              return isShared && ofQueue.has(id) ? 'wire' : null
            },
          },
          {
            debugName: 'Kafka client',
            name(id, graph) {
              ofQueue ??= reachable([queue], graph)
              return ofQueue.has(id) && id !== queue && !id.startsWith(queueFolder) ? 'client' : null
            },
          },
          {
            debugName: 'broker',
            name(id, graph) {
              ofBroker ??= reachable(brokerEntries, graph)
              ofStart ??= reachable(start, graph)
              ofEmbedded ??= reachable(embedded, graph)
              // Without the second condition, a start would load the file of embedded brokers.
              return ofBroker.has(id) || (ofStart.has(id) && ofEmbedded.has(id)) ? 'broker' : null
            },
          },
          {
            debugName: 'engine of groups',
            name(id, graph) {
              ofEngine ??= reachable([engine], graph)
              return ofEngine.has(id) ? 'engine' : null
            },
          },
          {
            // The modules that `cli/main` imports statically, and that every command therefore loads. Modules
            // that the groups above already contain stay in those groups. What a start shares with the
            // cluster commands is here too, or a start would load the Kafka client.
            debugName: 'every command',
            name(id, graph) {
              ofMain ??= reachable([main], graph)
              ofStart ??= reachable(start, graph)
              ofCluster ??= reachable(clusterCommands, graph)
              const isShared = ofMain.has(id) || (ofStart.has(id) && ofCluster.has(id))
              return isShared && id !== main ? 'command' : null
            },
          },
          {
            debugName: 'callers of another thread',
            name(id, graph) {
              ofCaller ??= reachable(caller, graph)
              return ofCaller.has(id) ? 'caller' : null
            },
          },
          {
            // In the files below, these modules would make a broker load the client, or even the commands.
            debugName: 'what the cluster commands share with brokers',
            name(id, graph) {
              ofCluster ??= reachable(clusterCommands, graph)
              ofNodes ??= reachable([...embedded, quorum], graph)
              return ofCluster.has(id) && ofNodes.has(id) ? 'shared' : null
            },
          },
          {
            debugName: 'requests of the cluster commands, which services send too',
            name(id, graph) {
              ofCluster ??= reachable(clusterCommands, graph)
              return ofCluster.has(id) && id.startsWith(join(root, 'src', 'client')) ? 'admin' : null
            },
          },
          {
            debugName: 'cluster commands',
            name(id, graph) {
              ofCluster ??= reachable(clusterCommands, graph)
              return ofCluster.has(id) && !clusterCommands.includes(id) ? 'cluster' : null
            },
          },
          {
            debugName: 'embedded brokers',
            name(id, graph) {
              ofEmbedded ??= reachable(embedded, graph)
              return ofEmbedded.has(id) ? 'embedded' : null
            },
          },
        ],
      },
    },
  })
}

function reachable(entries: string[], graph: ChunkingContext): Set<string> {
  const found = new Set(entries)
  for (const id of found)
    for (const imported of graph.getModuleInfo(id)?.importedIds ?? []) found.add(imported)
  return found
}

// current-build.ts runs this file as a program, with the folder as its argument.
if (import.meta.main) {
  bundle(process.argv[2]!).catch(error => {
    console.error(error.message)
    process.exitCode = 1
  })
}
