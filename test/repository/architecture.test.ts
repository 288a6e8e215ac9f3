/**
 * Checks rules that apply to the whole repository and that no compiler checks: which folders may import each
 * other, which files may use the disk, the network, the clock or other parts of the outside world, how long
 * files may be, how things are named, and that no code is unused.
 *
 * A test reports each violation as `path:line: what is wrong`. This file lists the exceptions to each rule,
 * with their reasons.
 */
import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { entryPoints, programs, standalonePrograms } from '../../scripts/entry-points.ts'
import { FeatureLevel, OWN_LEVELS } from '../../src/cluster/metadata/feature-level.ts'
import { linesMatching, listFiles, root, SourceFile } from '../support/harness/source-files.ts'

const files = listFiles()
const sources = files
  .filter(path => /^(src|test|benchmarks|scripts|compat-tests|examples|site|ui)\/.*\.ts$/.test(path))
  .map(path => new SourceFile(path))
const product = sources.filter(file => file.path.startsWith('src/') && !file.isTest)

test('a folder imports only from those below it', () => {
  const order = [
    ['base'],
    ['protocol'],
    ['security', 'schemas'],
    ['storage', 'client'],
    ['cluster', 'store'],
    ['coordinator'],
    ['settings'],
    ['state-machines'],
    ['certificates'],
    ['kv', 'blob-log'],
    ['tiering'],
    ['backup'],
    ['broker'],
    ['services'],
    ['server'],
    ['apply'],
    ['embedded'],
    ['cli'],
  ]
  const rank = (folder: string) => order.findIndex(folders => folders.includes(folder))
  const findings: string[] = []
  for (const file of sources) {
    if (!file.path.startsWith('src/')) continue
    const from = folderOf(file.path)
    if (from !== undefined && rank(from) < 0)
      findings.push(`${file.path}:1: src/${from} has no place in the order`)
    for (const { path, line } of file.imports) {
      if (path === undefined || from === undefined) continue
      if (file.path === 'src/base/version.ts' && path === 'package.json') continue
      const to = path.startsWith('src/') ? folderOf(path) : 'outside'
      // A unit test is in the same folder as the code that it tests. Unlike this code, the test may also
      // import the package's entry points, and files outside `src` such as `test/support`.
      if (file.isTest && (to === 'outside' || to === undefined)) continue
      if (to === from || (to !== undefined && rank(to) >= 0 && rank(to) < rank(from))) continue
      findings.push(`${file.path}:${line}: src/${from} must not import ${path}`)
    }
  }
  expect(findings).toEqual([])
})

test('inside these folders too, a folder imports only from those below it', () => {
  /** The order of the folders inside a folder. A dot means the files that are directly in it. */
  const orders: Record<string, string[][]> = {
    'src/storage': [['.'], ['engine'], ['journal', 'wal', 'state'], ['log', 'lsm', 'btree'], ['directory']],
    'src/cluster': [
      ['raft'],
      ['links'],
      ['replica', 'gossip'],
      ['metadata'],
      ['controller'],
      ['membership', 'partitions'],
      ['repair', 'balance'],
      ['leadership'],
      ['.'],
    ],
    'src/kv': [
      ['.'],
      ['mvcc'],
      ['machine'],
      ['replica'],
      ['regions'],
      ['server'],
      ['access'],
      ['backup'],
      ['node'],
    ],
    'src/certificates': [['acme'], ['.']],
    'src/blob-log': [['.'], ['node']],
    'src/tiering': [['format'], ['leader'], ['.']],
    'src/services/etcd': [['grpc'], ['http'], ['.']],
    'src/services/registry': [['state'], ['log'], ['http'], ['.']],
    'src/services/objects': [['state'], ['store'], ['s3']],
    'src/services/volumes': [['state'], ['nbd']],
    'src/services/files': [['state'], ['nfs']],
    'src/services/bus': [['events'], ['core'], ['proxy', 'http', 'state'], ['push', 'mirror']],
    'src/broker': [
      ['quotas'],
      ['requests'],
      ['authentication'],
      ['admin'],
      ['fetching', 'groups', 'transactions', 'telemetry'],
      ['share-groups'],
      ['dispatch'],
      ['connections'],
      ['handlers', 'metrics', 'service-clients'],
      ['faults', 'history'],
      ['introspection'],
      ['.'],
    ],
  }
  const findings: string[] = []
  for (const [parent, order] of Object.entries(orders)) {
    const innerOf = (path: string) => path.slice(parent.length + 1).match(/^([^/]+)\//)?.[1] ?? '.'
    const rankOf = (folder: string) => order.findIndex(folders => folders.includes(folder))
    for (const file of product.filter(({ path }) => path.startsWith(`${parent}/`))) {
      const from = innerOf(file.path)
      if (rankOf(from) < 0) {
        if (from !== '.') findings.push(`${file.path}:1: its folder has no place in the order`)
        continue
      }
      for (const { path, line } of file.imports) {
        if (!path?.startsWith(`${parent}/`) || innerOf(path) === from) continue
        if (rankOf(innerOf(path)) >= rankOf(from))
          findings.push(`${file.path}:${line}: must not import ${path}`)
      }
    }
  }
  expect(findings).toEqual([])
})

test('no suite imports another, because what they share is in test/support and test/workloads', () => {
  const suiteOf = (path: string) => /^(?:test\/[^/]+|compat-tests)(?=\/)/.exec(path)?.[0]
  const shared = ['test/support', 'test/workloads', 'test/sample-service']
  const findings: string[] = []
  for (const file of sources) {
    const from = file.path.startsWith('src/') ? 'src' : suiteOf(file.path)
    // The tests of the repository also test the tools of the suites.
    if (from === undefined || from === 'test/repository') continue
    for (const { path = '', line } of file.imports) {
      const to = suiteOf(path)
      if (to !== undefined && to !== from && !shared.includes(to))
        findings.push(`${file.path}:${line}: ${from} must not import ${path}`)
    }
  }
  expect(findings).toEqual([])
})

test('the consensus core knows nothing of logs, and replicas know nothing of topics', () => {
  const allowed: [folder: string, imports: RegExp][] = [
    ['src/cluster/raft/', /^src\/(base|cluster\/raft)\//],
    ['src/cluster/links/', /^src\/(base|protocol|storage\/journal|cluster\/(raft|links))\//],
    ['src/cluster/gossip/', /^src\/(base|protocol|cluster\/(links|gossip))\//],
    ['src/cluster/replica/', /^src\/(base|protocol|storage|cluster\/(raft|links|replica))\//],
  ]
  const findings = allowed.flatMap(([folder, pattern]) =>
    product
      .filter(({ path, isTest }) => path.startsWith(folder) && !isTest)
      .flatMap(({ path, imports }) =>
        imports
          .filter(one => one.path && !pattern.test(one.path))
          .map(one => `${path}:${one.line}: must not import ${one.path}`),
      ),
  )
  expect(findings).toEqual([])
})

test('in the key-value store, only `node` knows the settings, the state machines and the cluster', () => {
  const findings = product
    .filter(({ path }) => /^src\/kv\/(?!node\/)/.test(path))
    .flatMap(file =>
      file.imports
        .filter(({ path = '' }) => /^src\/(settings\/|state-machines\/|cluster\/cluster\.ts)/.test(path))
        .map(({ path, line }) => `${file.path}:${line}: must not import ${path}`),
    )
  expect(findings).toEqual([])
})

/** Returns the files that are loaded together with some files: without types, and without `import()`. */
function loadedWith(...entries: string[]): string[] {
  const loaded = new Set(entries)
  for (const loadedPath of loaded) {
    const file = product.find(one => one.path === loadedPath)!
    const lines = file.text.split('\n')
    for (const { path, line, isTypeOnly } of file.imports)
      if (path?.endsWith('.ts') && !isTypeOnly && !lines[line - 1]!.includes('import(')) loaded.add(path)
  }
  return [...loaded]
}

test('a broker loads the Kafka client only when a service needs it', () => {
  const loaded = loadedWith('src/server/served-broker.ts')
  expect(loaded.filter(path => /^src\/(client|broker\/service-clients)\//.test(path))).toEqual([
    'src/broker/service-clients/lazy-service-clients.ts',
  ])
})

test('a start loads the code for certificates that renew themselves only if a setting asks for them', () => {
  const entries = ['cli/commands/start', 'cli/local-cluster/workers-port', 'embedded/embedded-cluster']
  const loaded = loadedWith('src/server/served-broker.ts', ...entries.map(entry => `src/${entry}.ts`))
  const lazy = /\/acme[/-]|sealed-key|certificate-renewer|cluster-authority|challenge-port/
  expect(loaded.filter(path => lazy.test(path))).toEqual([])
  const withJose = product.filter(({ text }) => /^import (?!type)[^']*'jose\b/m.test(text))
  expect(withJose.map(({ path }) => path).filter(path => loaded.includes(path))).toEqual([])
})

test('a start loads the code of `apply` only if something is declared', () => {
  const entries = [
    'cli/main',
    'cli/commands/start',
    'cli/local-cluster/start-cluster',
    'embedded/embedded-cluster',
  ]
  const loaded = loadedWith('src/server/served-broker.ts', ...entries.map(entry => `src/${entry}.ts`))
  expect(loaded.filter(path => path.startsWith('src/apply/'))).toEqual([])
  const withYaml = product.filter(({ imports }) => imports.some(({ specifier }) => specifier === 'yaml'))
  expect(withYaml.map(({ path }) => path)).toEqual(['src/apply/yaml-source.ts'])
})

describe('a service', () => {
  const serviceOf = (path: string) => /^src\/services\/(?!api\/|exports\/)([^/]+)\//.exec(path)?.[1]
  const isContract = (path = '') => /^src\/services\/[^/]+\/contract\.ts$/.test(path)
  const REGISTRY_NAMES = /^src\/services\/registry\/state\/(config|errors|subjects)\.ts$/
  const ofServices = product.filter(({ path }) => serviceOf(path))

  test('is loaded by a start only as far as its definition and its contracts', () => {
    const entries = [
      'cli/main',
      'cli/commands/start',
      'cli/local-cluster/cluster-folder',
      'embedded/embedded-cluster',
    ]
    const loaded = loadedWith(...entries.map(entry => `src/${entry}.ts`)).filter(serviceOf)
    expect(loaded).toContain('src/services/etcd/definition.ts')
    expect(
      loaded.filter(path => !/^src\/services\/[^/]+\/(definition|settings|topics|contract)\.ts$/.test(path)),
    ).toEqual([])
  })

  test('is in the list, and only the command line imports more of it than its contracts', () => {
    const list = new SourceFile('src/services/index.ts')
    const findings = product.flatMap(file =>
      file.imports
        .filter(({ path = '' }) => serviceOf(path) && serviceOf(path) !== serviceOf(file.path))
        .filter(({ path }) => !isContract(path))
        .filter(() => file.path !== list.path && !file.path.startsWith('src/cli/'))
        // `apply` is a client of the registry, and needs its names for subjects, levels and errors.
        .filter(({ path = '' }) => !(file.path.startsWith('src/apply/') && REGISTRY_NAMES.test(path)))
        .map(({ path, line }) => `${file.path}:${line}: must not import ${path}`),
    )
    for (const name of new Set(ofServices.map(({ path }) => serviceOf(path)))) {
      const isListed = list.imports.some(({ path }) => path === `src/services/${name}/definition.ts`)
      if (!isListed) findings.push(`${list.path}:1: ${name}/definition.ts is missing`)
    }
    expect(findings).toEqual([])
  })

  test('offers its contracts only to those above it: the bus, then the console, and never the host', () => {
    const order = ['services/bus', 'services/console', 'apply', 'embedded', 'cli', 'index.ts']
    const rankOf = (path: string) => order.findIndex(place => `${path}/`.startsWith(`src/${place}/`))
    const findings = product.flatMap(file =>
      file.imports
        .filter(({ path }) => isContract(path) && !file.path.startsWith(`${dirname(path!)}/`))
        .filter(({ path }) => rankOf(path!) >= rankOf(file.path))
        .map(({ path, line }) => `${file.path}:${line}: must not import ${path}`),
    )
    expect(findings).toEqual([])
  })

  test('loads none of its code with its contracts', () => {
    const contracts = product.map(({ path }) => path).filter(isContract)
    expect(loadedWith(...contracts)).toEqual([...contracts, 'src/services/contract.ts'])
  })

  test('reaches the broker and the cluster only through its host', () => {
    const INTERNALS =
      /^src\/(broker|cluster|coordinator|settings|state-machines|certificates|(kv|blob-log)\/node|tiering(?!\/format)|backup)\//
    const seams = [
      'state-machines/internal-topic',
      'state-machines/shared-log',
      'kv/node/kv-node',
      'settings/schema-settings',
      'settings/setting',
      'settings/units',
      'cluster/metadata/feature-level',
      'state-machines/replicated-log',
    ].map(name => `src/${name}.ts`)
    const findings = ofServices.flatMap(file =>
      file.imports
        .filter(({ path = '' }) => INTERNALS.test(path) && !seams.includes(path))
        // The types of the views are those of `host.unchecked.introspection`.
        .filter(({ path = '', isTypeOnly }) => !(isTypeOnly && path.startsWith('src/broker/introspection/')))
        .map(({ path, line }) => `${file.path}:${line}: must not import ${path}`),
    )
    expect(findings).toEqual([])
  })
})

test('no file imports itself by way of others, not even for a type', () => {
  const imports = new Map(
    product.map(file => [file.path, file.imports.flatMap(({ path }) => (path === undefined ? [] : [path]))]),
  )
  const findings: string[] = []
  const done = new Set<string>()
  const visit = (path: string, trail: readonly string[]) => {
    const start = trail.indexOf(path)
    if (start >= 0) findings.push([...trail.slice(start), path].join(' → '))
    if (start >= 0 || done.has(path)) return
    for (const next of imports.get(path) ?? []) visit(next, [...trail, path])
    done.add(path)
  }
  for (const path of imports.keys()) visit(path, [])
  expect(findings).toEqual([])
})

test('the package has no imports but its dependencies, and the face loads nothing of itself before it is used', () => {
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const findings: string[] = []
  for (const file of product) {
    // `src/vitest.ts` is the package's entry point for vitest, so it may import vitest.
    const allowed = [...Object.keys(dependencies), ...(file.path === 'src/vitest.ts' ? ['vitest'] : [])]
    for (const { specifier, path, line, isTypeOnly } of file.imports) {
      const isOther = path === undefined && !specifier.startsWith('node:')
      if (isOther && !allowed.some(name => `${specifier}/`.startsWith(`${name}/`)))
        findings.push(`${file.path}:${line}: ${specifier} is no dependency`)
      if (path !== undefined && !existsSync(join(root, path)))
        findings.push(`${file.path}:${line}: ${path} is missing`)
      if (path?.startsWith('test/')) findings.push(`${file.path}:${line}: the product imports a test`)
      const isEager =
        file.path === 'src/index.ts' && !isTypeOnly && !file.code.includes(`import('${specifier}')`)
      // The classes of errors are exported as values. Their files are small, and import nothing.
      const isLeaf = path?.endsWith('/errors.ts') && new SourceFile(path).imports.length === 0
      if (isEager && !isLeaf) findings.push(`${file.path}:${line}: import ${specifier} where it is needed`)
    }
  }
  expect(findings).toEqual([])
})

describe('the world outside is handed in:', () => {
  /** The only file that takes timers and clocks from Node. All others would get the fakes of a test. */
  const REAL_TIME = /^src\/base\/node\/time\/real-time\.ts$/

  /**
   * The modules of Node, each with patterns for the files that may import it. Only `src/base/node` may import
   * most of these modules. Comments explain the exceptions.
   */
  const borders: { what: string; in: RegExp[] }[] = [
    { what: 'node:fs', in: [/^src\/base\/node\//] },
    { what: 'node:fs/promises', in: [/^src\/base\/node\//] },
    { what: 'node:net', in: [/^src\/base\/node\//] },
    { what: 'node:tls', in: [/^src\/base\/node\//] },
    // The client speaks over a stream that it is given.
    { what: 'node:http', in: [/^src\/base\/(?:node\/|http\/http-round-trip\.ts$)/] },
    { what: 'node:https', in: [/^src\/base\/node\//] },
    // A stream around a `Connection` reaches only the network that was handed in.
    { what: 'node:stream', in: [/^src\/base\/(?:node\/|connection-stream\.ts$)/] },
    { what: 'node:dns', in: [/^src\/base\/node\//] },
    { what: 'node:dns/promises', in: [/^src\/base\/node\//] },
    { what: 'node:os', in: [/^src\/base\/node\//] },
    { what: 'node:v8', in: [/^src\/base\/node\//] },
    { what: 'node:sqlite', in: [/^src\/base\/node\//] },
    // `loggerhead start --nodes` runs each broker of a cluster in its own process, and `loggerhead kv` runs
    // the programs that its user names. A folder's lock asks `lsof` on macOS, and `icacls` sets permissions
    // on Windows. Nothing else starts programs.
    {
      what: 'node:child_process',
      in: [/^src\/base\/node\/(?:child-program|foreground-process|folder-lock|windows-access)\.ts$/],
    },
    { what: 'node:worker_threads', in: [/^src\/base\/node\//] },
    { what: 'node:vm', in: [REAL_TIME] },
    { what: 'node:timers', in: [REAL_TIME] },
    { what: 'node:timers/promises', in: [REAL_TIME] },
    { what: 'node:perf_hooks', in: [REAL_TIME, /^src\/base\/node\/node-host-process\.ts$/] },
    // Compaction uses this module only to hash keys. Hashes are deterministic, unlike the module's random
    // numbers, so simulations do not need to replace them.
    // The proof of a cluster's secret is an HMAC, which is deterministic too.
    {
      what: 'node:crypto',
      in: [
        /^src\/base\/node\//,
        /^src\/storage\/log\/compaction\/offset-map\.ts$/,
        /^src\/cluster\/links\/peer-proof\.ts$/,
        /^src\/base\/collections\/long-key-map\.ts$/,
        // So are the hashes of passwords.
        /^src\/security\/hashes\.ts$/,
        // Reading a key store is deterministic as well.
        /^src\/security\/key-store\//,
        // These take their keys, salts and nonces from `Random`. Only signatures differ each time.
        /^src\/base\/certificates\/certificate-authority\.ts$/,
        /^src\/(?:certificates\/acme\/|security\/sealed-key\.ts$)/,
      ],
    },
    // Compression is deterministic, so simulations do not need to replace it. So is CRC32.
    {
      what: 'node:zlib',
      in: [/^src\/protocol\/compression\.ts$/, /\/build-archive\.ts$/, /\/s3\/payload\/checksums\.ts$/],
    },
    // These files load libraries on first use, and take our own modules from the build's archive.
    { what: 'node:module', in: [/^src\/base\/lazy-library\.ts$/, /\/pin-build\.ts$/] },
    // It only checks that bytes are UTF-8.
    { what: 'node:buffer', in: [/^src\/(?:schemas|services\/(?:registry|bus|console))\//] },
    // Groups use it only to compare values.
    { what: 'node:util', in: [/^src\/coordinator\/groups\//] },
    // The server speaks over a `Connection`, and sets none of Node's timeouts.
    { what: 'node:http2', in: [/^src\/base\/(?:node\/rpc-client\.ts$|grpc\/)/] },
    { what: 'node:path', in: [/^src\/base\/node\//, /^src\/cli\//] },
    // The command reads lines from its standard input, and passwords from its terminal.
    { what: 'node:readline', in: [/^src\/cli\//, /^src\/base\/node\/terminal\//] },
    { what: 'node:tty', in: [/^src\/base\/node\/terminal\//] },
  ]

  test.each(borders)('$what', ({ what, in: allowed }) => {
    const findings = product
      .filter(file => !allowed.some(pattern => pattern.test(file.path)))
      .flatMap(file =>
        file.imports
          .filter(one => one.specifier === what)
          .map(one => `${file.path}:${one.line}: imports ${what}`),
      )
    expect(findings).toEqual([])
  })

  test('no other module of Node is used', () => {
    const known = new Set(borders.map(({ what }) => what))
    const findings = product.flatMap(file =>
      file.imports
        .filter(({ specifier }) => specifier.startsWith('node:') && !known.has(specifier))
        .map(
          ({ specifier, line }) =>
            `${file.path}:${line}: ${specifier} is not in the table of test/repository/architecture.test.ts`,
        ),
    )
    expect(findings).toEqual([])
  })

  const globals: { what: string; pattern: RegExp; in: RegExp[] }[] = [
    {
      what: 'timers',
      // Sockets have a method `setTimeout`, which no test runner fakes.
      pattern:
        /(?<!\.)\b(?:set|clear)(?:Timeout|Interval|Immediate)\b|\b(?:queueMicrotask|nextTick|AbortSignal\.timeout)\b/g,
      in: [REAL_TIME],
    },
    {
      // What serves requests uses `onAbort`, so that an exception does not end the process.
      what: 'unguarded listeners',
      pattern: /\b(?:addEventListener|onabort)\b/g,
      in: [
        /^src\/base\/(?:connection-fault\.ts$|node\/|memory\/)/,
        /^src\/(?:cli|embedded|blob-log(?!\/node)|kv\/replica)\//,
      ],
    },
    {
      what: 'time',
      // `new Date(x)` is allowed, because it does not read the clock.
      pattern: /\bDate\.now\b|\bnew Date\(\)|\bDate\(\)|\b(?:performance|hrtime)\b/g,
      in: [REAL_TIME],
    },
    {
      what: 'randomness',
      pattern: /\bMath\.random\b|\bcrypto\.(?:getRandom|random)\w*/g,
      in: [/^src\/base\/node\//],
    },
    {
      what: 'the process',
      pattern: /(?<!\.)\bprocess\.\w+|\bprocess\[/g,
      in: [
        /^src\/base\/node\//,
        // The command uses exit codes, signals and standard streams.
        /^src\/cli\//,
        // The logger writes to standard output by default.
        /^src\/base\/json-logger\.ts$/,
        // Node's internals are used only on Node itself.
        /^src\/base\/runtime\.ts$/,
        // Other processes find a broker in the environment.
        /^src\/(index|global-setup)\.ts$/,
        // A worker prints the errors that its program does not handle.
        /^src\/queue\.ts$/,
        // An exception in an abort listener becomes a warning.
        /^src\/base\/connection-fault\.ts$/,
        // These files load a module of Node on first use, with `process.getBuiltinModule`.
        /^src\/base\/collections\/long-key-map\.ts$/,
        /^src\/protocol\/compression\.ts$/,
        /^src\/storage\/log\/compaction\/offset-map\.ts$/,
        /^src\/cluster\/links\/peer-proof\.ts$/,
        /^src\/security\/hashes\.ts$/,
        /^src\/security\/key-store\//,
        /^src\/kv\/backup\/sha256\.ts$/,
        /^src\/services\/objects\/s3\/payload\/checksums\.ts$/,
      ],
    },
    { what: 'the console', pattern: /\bconsole\.\w+/g, in: [] },
  ]

  test.each(globals)('$what', ({ pattern, in: allowed }) => {
    const findings = product
      .filter(file => !allowed.some(one => one.test(file.path)))
      .flatMap(file =>
        [...file.bare.matchAll(pattern)].map(
          match => `${file.path}:${file.lineAt(match.index)}: uses ${match[0]}`,
        ),
      )
    expect(findings).toEqual([])
  })

  test('the real ones are chosen at the edge: by the face and by the command', () => {
    const findings = product.flatMap(file =>
      file.imports
        .filter(
          ({ path }) =>
            path?.startsWith('src/base/node/') &&
            // The logger reads the real clock, because people read its timestamps.
            file.path !== 'src/base/json-logger.ts' &&
            !/^src\/(base\/node|cli)\/|^src\/(index|store|queue|(schema-)?worker|broker-thread|build-loader|global-setup)\.ts$/.test(
              file.path,
            ),
        )
        .map(({ path, line }) => `${file.path}:${line}: imports ${path}`),
    )
    expect(findings).toEqual([])
  })
})

test('nothing is judged by the built-in class that made it, which in jest is not the one that Node uses', () => {
  const classes = Object.getOwnPropertyNames(globalThis).filter(
    name => /^[A-Z]/.test(name) && typeof Reflect.get(globalThis, name) === 'function',
  )
  const pattern = new RegExp(
    `(?:\\binstanceof|[!=]==?) (?:${classes.join('|')})\\b(?:\\.prototype\\b|(?![.(]))`,
    'g',
  )
  const findings = product.flatMap(file =>
    [...file.bare.matchAll(pattern)].map(
      match => `${file.path}:${file.lineAt(match.index)}: ${match[0]}; see src/base/built-ins.ts`,
    ),
  )
  expect(findings).toEqual([])
})

test('no file has grown past 1,000 lines of code, which suggests that it contains several ideas', () => {
  const long = sources.filter(
    ({ code }) => code.split('\n').filter(line => line.trim() !== '').length > 1_000,
  )
  expect(long.map(({ path }) => path)).toEqual([])
})

test('a test takes no seed from the clock, and no size from a variable of its own', () => {
  const patterns = [
    [/(?:\b[Ss]eed\w*|SeededRandom\().*Date\.now\(\)/g, 'use test/support/harness/seeds.ts'],
    [/Number\(process\.env\.\w+ \?\?/g, 'use test/support/harness/effort.ts'],
  ] as const
  const findings = sources
    .filter(file => file.isTest || /^(?:test|compat-tests)\//.test(file.path))
    .flatMap(({ path }) =>
      patterns.flatMap(([pattern, remedy]) => linesMatching(path, pattern, `; ${remedy}`)),
    )
  expect(findings).toEqual([])
})

test('no condition names a feature level that every supported cluster has', () => {
  const { oldest } = OWN_LEVELS
  const [first, ...later] = Object.entries(FeatureLevel)
  expect(later.filter(([, level]) => level <= oldest)).toEqual([])
  // The refusals compare with the `LevelRange` of the build, so they name no level.
  const numbers = Array.from({ length: oldest }, (_, index) => index + 1)
  const reached = `(?:${numbers.join('|')}|IMPLICIT_LEVEL|OWN_LEVELS\\.oldest)\\b`
  const [level, comparison] = ['(?:feature|cluster)Level(?:\\(\\))?', '\\s+(?:[<>]=?|[!=]==)\\s+']
  const conditions = [
    `FeatureLevel\\.${first![0]}\\b`,
    `${level}${comparison}${reached}`,
    `\\b${reached}${comparison}\\S*${level}`,
    `requireLevel\\(${reached}`,
  ]
  const findings = product
    .filter(({ path }) => basename(path) !== 'feature-level.ts')
    .flatMap(({ path }) =>
      linesMatching(path, new RegExp(conditions.join('|'), 'g'), 'is settled at the start'),
    )
  expect(findings).toEqual([])
})

test('a test gives fast-check a seed, which would otherwise draw its own', () => {
  const unseeded = sources.filter(({ bare }) => /\bfc\.assert\(/.test(bare) && !/\bseed\b/.test(bare))
  expect(unseeded.map(({ path }) => path)).toEqual([])
})

test('only a test file names the tag of a tier, because vitest.config.ts looks for it nowhere else', () => {
  const others = sources.filter(({ path }) => /^(?:src|test)\//.test(path) && !path.endsWith('.test.ts'))
  expect(
    others.flatMap(({ path }) => linesMatching(path, /\btags: .*system/g, 'would run in no tier')),
  ).toEqual([])
})

test('no helper registers a hook when it is loaded, because many test files share one load', () => {
  const helpers = sources.filter(
    ({ path }) => /^(?:src|test)\//.test(path) && !/(?:\.test|\/vitest-setup)\.ts$/.test(path),
  )
  const hook = /^(?:before|after|around)(?:Each|All)\(/gm
  const remedy = 'runs for the first file only; use onTestFinished'
  expect(helpers.flatMap(({ path }) => linesMatching(path, hook, remedy))).toEqual([])
})

test('what is to be done has an issue', () => {
  const word = ['TO', 'DO|FIX', 'ME'].join('')
  const pattern = new RegExp(`\\b(?:${word})\\b(?!\\(#\\d+\\))`, 'g')
  const findings = files
    .filter(isText)
    .flatMap(path => linesMatching(path, pattern, 'without an issue, as in (#12)'))
  expect(findings).toEqual([])
})

test('files have names of what they are', () => {
  const word = '[a-z0-9]+'
  const sourceName = new RegExp(`^${word}(?:-${word})*(?:\\.(?:test|fuzz\\.test|contract|config))?$`)
  // These words fit every file, so they say nothing about a particular one. `data-folder` is allowed, because
  // users call that folder the data folder. `metadata` is allowed, because it is Kafka's word.
  const empty = /(?:^|-)(?:utils?|helpers?|common|types?|managers?|impl|info|misc)(?:-|$)|(?:^|-)data$/
  const findings: string[] = []
  for (const { path } of sources) {
    const name = basename(path, '.ts')
    if (!sourceName.test(name)) findings.push(`${path}:1: the name is not kebab-case`)
    if (empty.test(name)) findings.push(`${path}:1: the name says nothing`)
    if (
      dirname(path)
        .split('/')
        .some(folder => empty.test(folder))
    )
      findings.push(`${path}:1: its folder's name says nothing`)
  }
  expect(findings).toEqual([])
})

test('a class, function or type has a name of what it is', () => {
  const pattern =
    /\b(?:class|interface|type|function)\s+(\w*(?:Utils?|Helpers?|Manager|Impl|Info|Data)|get[A-Z]\w*)\b/g
  // These names are allowed, because Kafka uses them for its own classes and messages.
  const kafkas = new Set(['ConsumerUserData', 'PartitionData', 'TopicData', 'ReplicaInfo'])
  const findings = product
    .filter(file => !/^src\/protocol\/(messages|internal)\//.test(file.path))
    .flatMap(file =>
      [...file.bare.matchAll(pattern)]
        .filter(([, name]) => !kafkas.has(name!))
        .map(match => `${file.path}:${file.lineAt(match.index)}: ${match[1]} says nothing`),
    )
  expect(findings).toEqual([])
})

test('no two files export a class or a type of the same name', () => {
  const exported = product.flatMap(({ path, bare }) =>
    Array.from(bare.matchAll(/^export (?:abstract )?(?:class|interface|type) (\w+)/gm), ([, name]) => ({
      name,
      path,
    })),
  )
  // `ReadOptions` is public in two entry points of the package.
  const repeated = [...Map.groupBy(exported, ({ name }) => name)].filter(
    ([name, all]) => all.length > 1 && name !== 'ReadOptions',
  )
  expect(repeated.flatMap(([, all]) => all)).toEqual([])
})

test('every handler has a message of the same name', () => {
  const findings = files
    .filter(path => /^src\/broker\/handlers\/[^/]+\.ts$/.test(path) && !/\.(test|contract)\.ts$/.test(path))
    .filter(
      path => basename(path) !== 'index.ts' && !files.includes(`src/protocol/messages/${basename(path)}`),
    )
    .map(path => `${path}:1: there is no src/protocol/messages/${basename(path)}`)
  expect(findings).toEqual([])
})

test('every handler file is in the list of handlers', () => {
  const list = new SourceFile('src/broker/handlers/index.ts')
  const listed = new Set(list.imports.map(({ path }) => path))
  const findings = product
    .filter(({ path }) => path.startsWith('src/broker/handlers/') && path !== list.path && !listed.has(path))
    .map(({ path }) => `${path}:1: not in ${list.path}`)
  expect(findings).toEqual([])
})

test('every source file is reached from the package or the command', () => {
  const byPath = new Map(product.map(file => [file.path, file]))
  const reached = new Set<string>()
  const visit = (path: string) => {
    const file = byPath.get(path)
    if (!file || reached.has(path)) return
    reached.add(path)
    for (const { path: next } of file.imports) if (next) visit(next)
  }
  const entries = [...entryPoints.map(({ name }) => name), ...programs, ...standalonePrograms]
  for (const entry of entries) visit(`src/${entry}.ts`)
  const findings = product
    .filter(({ path }) => !reached.has(path))
    .map(({ path }) => `${path}:1: nobody imports it`)
  expect(findings).toEqual([])
})

test('only storage and consensus can stop the broker with an invariant', () => {
  const others = product.filter(
    ({ path }) => !/^src\/(storage|tiering\/format|cluster\/(raft|replica)|kv\/mvcc|base\/assert)/.test(path),
  )
  expect(
    others.filter(({ code }) => /\binvariant\(|new InvariantError/.test(code)).map(({ path }) => path),
  ).toEqual([])
})

test('what is exported is used by another file', () => {
  const users = new Map<string, Set<string>>()
  for (const file of sources) {
    for (const [word] of file.code.matchAll(/[A-Za-z_$][\w$]*/g)) {
      const paths = users.get(word)
      if (paths) paths.add(file.path)
      else users.set(word, new Set([file.path]))
    }
  }
  const findings: string[] = []
  for (const file of product) {
    // These files may export names that no other file uses. The entry points export names for users of the
    // package. The schemas cover all of Kafka's APIs, including those that the broker does not serve. The
    // types that are inferred from the schemas also need exported names.
    if (entryPoints.some(({ name }) => file.path === `src/${name}.ts`)) continue
    if (/^src\/protocol\/(messages\/|internal\/|schema\.ts)/.test(file.path)) continue
    for (const match of file.bare.matchAll(
      /^export (?:async )?(?:abstract )?(?:const|let|function\*?|class) (\w+)/gm,
    )) {
      if (users.get(match[1]!)!.size < 2)
        findings.push(`${file.path}:${file.lineAt(match.index)}: ${match[1]} is used only here`)
    }
  }
  expect(findings).toEqual([])
})

test('the repository names no folder of a machine and no host where packages come from', () => {
  const folders = /(?<![\w.-])\/(?:home|root|work|Users)\/[\w.-]+/g
  const hosts =
    /\/\/(?:registry|repo\d?|repository|proxy|mirrors?|packages?|artifactory|index)\.[\w-]+\.[\w.-]+/g
  const findings = files
    .filter(isText)
    .flatMap(path => [
      ...linesMatching(path, folders, 'is a folder of some machine'),
      ...linesMatching(path, hosts, 'is a host where packages come from'),
    ])
  expect(findings).toEqual([])
})

test('every page about a format is in their index', () => {
  const index = readFileSync(join(root, 'docs/formats/README.md'), 'utf8')
  const pages = files.filter(path => /^docs\/formats\/(?!README).*\.md$/.test(path))
  expect(pages.filter(path => !index.includes(`(${basename(path)})`))).toEqual([])
})

test('ARCHITECTURE.md describes every folder of `src`', () => {
  const map = readFileSync(join(root, 'ARCHITECTURE.md'), 'utf8')
  const folders = new Set(product.flatMap(({ path }) => folderOf(path) ?? []))
  expect([...folders].filter(folder => !map.includes(`\`src/${folder}\``))).toEqual([])
})

test('the pages for contributors name only files and folders that exist', () => {
  const known = files.map(path => `/${path.replace(/\.ts$/, '')}/`).join('\n')
  const findings = ['ARCHITECTURE.md', 'CONTRIBUTING.md', 'docs/internals/reading-guide.md'].flatMap(page =>
    [
      ...readFileSync(join(root, page), 'utf8').matchAll(
        /`(?!loggerhead\/)([\w-]+(?:\/[\w.-]+?)+)(?:\.ts|\/)?`/g,
      ),
    ]
      .filter(([, path]) => !known.includes(`/${path}/`))
      .map(([, path]) => `${page}: ${path}`),
  )
  expect(findings).toEqual([])
})

/**
 * Returns the name of the folder in `src` that contains the file. Returns undefined if the file is directly
 * in `src`, as the package's entry points are.
 */
function folderOf(path: string): string | undefined {
  const [, folder, rest] = path.split('/')
  return rest === undefined ? undefined : folder
}

function isText(path: string): boolean {
  return (
    /\.(ts|mjs|js|go|java|md|json|yml|yaml|sh|txt|properties)$|^\.ci\//.test(path) &&
    !path.includes('/testdata/')
  )
}
