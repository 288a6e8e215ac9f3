/**
 * Determines what the answers of a peer depend on: the code of a suite, and the versions of the peer and the
 * clients.
 *
 * The code of a suite is its test file, all files that this imports directly or indirectly, and the programs
 * in Java, Python and Go that they start. The product's source is not part of it, nor are comments and the
 * paths of imports. So most changes to the repository leave all recordings current.
 */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { kafkaVersion } from '../../test/support/harness/kafka-jars.ts'
import { listFiles, root, SourceFile } from '../../test/support/harness/source-files.ts'

export interface SuiteIdentity {
  readonly hash: string
  /** The versions of the peer and of the clients, by name. */
  readonly versions: Readonly<Record<string, string>>
}

/** Files that cannot change what a peer answers. */
const neutral =
  /\/(?:differences|support\/(?:peer-answers|recordings|harness\/(?:cache-folder|process)))\.ts$/

const read = (path: string) => readFileSync(join(root, path), 'utf8')
const sources = new Map<string, SourceFile>()

/** Returns the TypeScript files of a suite, such as `kcat/kcat.test.ts`. */
export function sourcesOf(suite: string): SourceFile[] {
  const paths = new Set([`compat-tests/${suite}`])
  for (const path of paths) {
    if (!sources.has(path)) sources.set(path, new SourceFile(path))
    for (const { path: next, isTypeOnly } of sources.get(path)!.imports)
      if (next && !isTypeOnly && !next.startsWith('src/')) paths.add(next)
  }
  return [...paths].map(path => sources.get(path)!)
}

export function identityOf(suite: string): SuiteIdentity {
  const files = sourcesOf(suite).filter(({ path }) => !neutral.test(path))
  const texts = files.map(significantText)
  const code = texts.join('\n')
  const has = (name: string) => files.some(({ path }) => path === `compat-tests/support/${name}`)
  const usesGo = files.some(({ path }) => path === 'test/support/harness/go.ts')
  const names = (text: string) => new RegExp(`['"/]${text}\\b`).test(code)
  const goFolders = ['go', 'etcd/go', `${dirname(suite)}/go`].map(folder => `compat-tests/${folder}/`)
  for (const path of listFiles('compat-tests')) {
    const isProgram =
      (/\.(?:java|py|ts)$/.test(path) && names(basename(path))) ||
      (has('python.ts') && /^compat-tests\/python\/.*\.(?:py|txt)$/.test(path)) ||
      (usesGo && /\.(?:go|mod)$/.test(path) && goFolders.some(folder => path.startsWith(folder)))
    if (isProgram) texts.push(read(path))
  }
  if (has('scenario.ts')) texts.push(significantText(new SourceFile('compat-tests/support/global-setup.ts')))
  const packages = files.flatMap(({ imports }) => imports.map(({ specifier }) => specifier))
  const programs = [...(has('python.ts') ? pythonVersions() : []), ...(usesGo ? goVersions() : [])]
  const versions: Version[] = [
    suite.startsWith('etcd/') ? ['etcd', etcdVersion()] : ['Apache Kafka', kafkaVersion],
    ...nodeVersions().filter(([name]) => packages.includes(name)),
    ...programs.filter(([name]) => names(name)),
    ...(names('kcat') ? kcatVersions() : []),
  ]
  const hash = createHash('sha256').update(texts.sort().join('\0')).digest('hex').slice(0, 16)
  return { hash, versions: Object.fromEntries(versions) }
}

/** Returns the code of a file without comments, indentation, empty lines, and imports that rename nothing. */
export function significantText({ code }: Pick<SourceFile, 'code'>): string {
  const renamed: string[] = []
  const rest = code.replaceAll(/^import ([^']*)'.*'$/gm, (_, names: string) => {
    renamed.push(...(names.match(/[\w$*]+(?: as [\w$]+)?/g) ?? []).filter(name => name.includes(' as ')))
    return ''
  })
  return [...renamed.sort(), rest]
    .join('\n')
    .replaceAll(/\s*\n\s*/g, '\n')
    .trim()
}

const etcdVersion = () => /\/etcd\/server\/v3 v(\S+)/.exec(read('compat-tests/etcd/go/go.mod'))![1]!

type Version = [name: string, version: string]

const versionsIn = (text: string, pattern: RegExp) =>
  Array.from(text.matchAll(pattern), ([, name, version]): Version => [name!, version!])

// The clients for Java need no entry, because they have the version of Apache Kafka.
const nodeVersions = () => Object.entries<string>(JSON.parse(read('compat-tests/package.json')).dependencies)
const pythonVersions = () => versionsIn(read('compat-tests/python/requirements.txt'), /^([\w-]+)==(\S+)/gm)
const goVersions = () => versionsIn(read('compat-tests/go/go.mod'), /^\t\S+\/([\w-]{3,}) v(\S+)$/gm)

/**
 * Returns the versions of kcat and its library. They come from the operating system, and differ between
 * machines.
 */
function kcatVersions(): Version[] {
  const text = spawnSync('kcat', ['-V'], { encoding: 'utf8' }).stdout ?? ''
  return versionsIn(text.replace(/^Version/m, 'kcat'), /\b(kcat|librdkafka) (\d\S+)/g)
}
