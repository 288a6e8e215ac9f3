/**
 * Compares our reading of `.proto` files with that of real compilers, for every file of the Python package
 * `googleapis-common-protos`. `buf build` compiles the texts, and the package has protoc's generated code.
 */
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fromBinary } from '@bufbuild/protobuf'
import { type FileDescriptorProto, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { SchemaBudget, type SchemaDependency } from '../../src/schemas/format.ts'
import { builtInFiles } from '../../src/schemas/protobuf/built-in-files.ts'
import { DescriptorBuilder } from '../../src/schemas/protobuf/descriptor-builder.ts'
import { importsOf, protobuf } from '../../src/schemas/protobuf/protobuf.ts'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { ensurePython } from '../support/python.ts'

const BUF_VERSION = '1.76.0'
const PROTOS_VERSION = '1.76.1'
/** The tools are large, and only this suite needs them. So they are not in package.json. */
const tools = join(cacheFolder, `buf-${BUF_VERSION}-googleapis-${PROTOS_VERSION}`)
const scratch = mkdtempSync(join(tmpdir(), 'loggerhead-buf-'))
afterAll(() => rmSync(scratch, { recursive: true, force: true }))

const texts = new Map<string, string>()
let compiled: Map<string, FileDescriptorProto>

beforeAll(async () => {
  const timeoutMs = 300_000
  await ensureCached(tools, async partial => {
    const pip = ['-m', 'pip', 'install', '--quiet', '--no-deps', '--target', join(partial, 'python')]
    await runOrThrow(await ensurePython(), [...pip, `googleapis-common-protos==${PROTOS_VERSION}`], {
      timeoutMs,
    })
    const npm = ['install', '--ignore-scripts', '--prefix', partial, `@bufbuild/buf@${BUF_VERSION}`]
    await runOrThrow('npm', npm, { timeoutMs })
  })
  const cwd = join(tools, 'python')
  for (const path of globSync('google/**/*.proto', { cwd }))
    texts.set(path, readFileSync(join(cwd, path), 'utf8'))
  // The package has this file under two names.
  texts.delete('google/longrunning/operations_proto.proto')
  expect(texts.size).toBeGreaterThan(60)
  compiled = await compile(texts)
}, 600_000)

async function compile(files: Map<string, string>): Promise<Map<string, FileDescriptorProto>> {
  const folder = mkdtempSync(join(scratch, 'files-'))
  for (const [path, text] of files) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  const [buf, output] = [join(tools, 'node_modules/@bufbuild/buf/bin/buf'), join(folder, 'set.binpb')]
  const flags = ['--as-file-descriptor-set', '--exclude-source-info', '-o', output]
  await runOrThrow(process.execPath, [buf, 'build', folder, ...flags])
  return new Map(
    fromBinary(FileDescriptorSetSchema, readFileSync(output)).file.map(file => [file.name, file]),
  )
}

function parse(text: string) {
  const dependenciesOf = (text: string): SchemaDependency[] =>
    importsOf(text).flatMap(name => [...dependenciesOf(texts.get(name)!), { name, text: texts.get(name)! }])
  return protobuf.parse({ text, dependencies: dependenciesOf(text) }, new SchemaBudget())
}

/** Returns a descriptor without the properties in `omitted`, and with sorted fields and nested messages. */
function comparable(descriptor: FileDescriptorProto | undefined, ...omitted: string[]): unknown {
  const text = JSON.stringify(descriptor, (key, value) => {
    if (omitted.includes(key)) return undefined
    if (key === 'field' || key === 'nestedType')
      return (value as { name: string }[]).toSorted((a, b) => a.name.localeCompare(b.name))
    if (key !== 'options') return value
    // Options are absent and empty alike.
    const isSet = ([name, one]: [string, unknown]) =>
      name !== '$typeName' && !omitted.includes(name) && !(Array.isArray(one) && one.length === 0)
    return Object.entries(value).some(isSet) ? value : undefined
  })
  return JSON.parse(text)
}

test('our descriptor is that of buf, but for the custom options, which a registry drops', () => {
  for (const [path, text] of texts) {
    const { file, symbols } = parse(text)
    const ours = new DescriptorBuilder(symbols, 'protoc', new SchemaBudget()).build(file, path, () => true)
    expect(comparable(ours), path).toEqual(comparable(compiled.get(path), '$unknown'))
  }
})

test('buf compiles our stored text like the original, with its custom options', async () => {
  const stored = await compile(new Map(Array.from(texts, ([path, text]) => [path, parse(text).canonical()])))
  for (const path of texts.keys())
    expect(comparable(stored.get(path)), path).toEqual(comparable(compiled.get(path)))
})

test("the built-in files of google/type have the types of Google's files", () => {
  const { symbols } = parse('')
  const files = [...builtInFiles()].filter(([path]) => path.startsWith('google/type/'))
  expect(files).toHaveLength(16)
  for (const [path, file] of files) {
    const ours = new DescriptorBuilder(symbols, 'protoc', new SchemaBudget()).build(file, path, () => true)
    const omitted = ['options', 'dependency']
    expect(comparable(ours, ...omitted), path).toEqual(comparable(compiled.get(path), ...omitted))
  }
})

test("the descriptor in Python's generated code finds its text after normalization", async () => {
  const program = `import base64, importlib, json, sys
sys.path.insert(0, sys.argv[1])
modules = [importlib.import_module(path[:-6].replace('/', '.') + '_pb2') for path in sys.argv[2:]]
print(json.dumps([base64.b64encode(module.DESCRIPTOR.serialized_pb).decode() for module in modules]))`
  // A descriptor loses its custom options, so it cannot find a text that has some.
  const paths = [...texts.keys()].filter(path => !JSON.stringify(compiled.get(path)).includes('$unknown'))
  expect(paths.length).toBeGreaterThan(50)
  const output = await runOrThrow(await ensurePython(), ['-c', program, join(tools, 'python'), ...paths])
  for (const [index, descriptor] of (JSON.parse(output) as string[]).entries())
    expect(parse(descriptor).normalized(), paths[index]).toBe(parse(texts.get(paths[index]!)!).normalized())
})
