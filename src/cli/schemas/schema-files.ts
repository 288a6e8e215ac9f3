/**
 * `loggerhead schema create` and `check`: read a schema from a file, together with the files that it imports.
 * An imported file has the subject that Confluent's serializers give it, which is its path in the import.
 */
import { dirname, extname, join, resolve } from 'node:path'
import { readWhole } from '../../base/disk.ts'
import { urlPath } from '../../base/http/url-path.ts'
import { isJsonObject, JsonError, JsonParser } from '../../base/json/json-parser.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { SchemaBudget, SchemaError, type SchemaSource, type SchemaType } from '../../schemas/format.ts'
import { loadFormat } from '../../schemas/formats.ts'
import { compatibilityOf, type ScopeConfig } from '../../services/registry/state/config.ts'
import { RegistryCode } from '../../services/registry/state/errors.ts'
import { contextOf, qualifySubject } from '../../services/registry/state/subjects.ts'
import type { ClusterFlags } from '../connect/cluster-flags.ts'
import { InputError, UsageError } from '../failure.ts'
import { printResult } from '../output/results.ts'
import { tableLines } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'
import {
  type RegistryClient,
  type RegistryReference,
  RegistryResponseError,
  type RegistryRun,
  type RegistrySchema,
  type RegistryVersion,
} from './registry-client.ts'

export interface FileOptions extends ClusterFlags {
  type?: string
  reference: string[]
  protoPath: string[]
  normalize?: boolean
}

interface SchemaFile extends RegistrySchema {
  readonly path: string
  readonly subject: string
  readonly schemaType: SchemaType
  /** Those of the command line. */
  readonly references: readonly RegistryReference[]
  readonly imports: ReadonlyMap<string, SchemaFile>
}

/** The answer that the registration of a file would get. */
interface Verdict {
  readonly subject: string
  readonly compatible: boolean
  /** The version that has this schema already. */
  readonly version: number | null
  /** The mode of the subject, if a version must be added. */
  readonly mode: string | null
  readonly messages: readonly string[]
}

const TYPES: Readonly<Record<string, SchemaType>> = { '.avsc': 'AVRO', '.json': 'JSON', '.proto': 'PROTOBUF' }

export async function createSchema(
  run: RegistryRun<FileOptions>,
  [subject, file]: [string, string],
): Promise<void> {
  const { registry, options } = run
  const files = await readFiles(run, subject, file)
  // A file that is refused must not add versions of its imports.
  const refused = files.length > 1 && (await judge(registry, files, options)).find(isRefusal)
  if (refused)
    throw new InputError(['nothing was registered', summaryOf(refused), ...refused.messages].join(': '))
  const created = new Map<SchemaFile, RegistryVersion>()
  for (const one of files) {
    const request = requestOf(one, created)
    const query = urlPath`?normalize=${options.normalize ?? false}`
    const answer = await registry
      .send<RegistryVersion>('POST', urlPath`/subjects/${one.subject}/versions` + query, request)
      .catch(naming(one))
    // Old registries answer only with the id.
    created.set(
      one,
      answer.version
        ? answer
        : await registry.send('POST', urlPath`/subjects/${one.subject}` + query, request),
    )
  }
  const rows = [...created].map(([{ subject }, { version, id }]) => ({ subject, version, id }))
  await printResult(run, rows, () => tableLines(['SUBJECT', 'VERSION', 'ID'], rows.map(Object.values)))
}

/** Says what `createSchema` would do, and changes nothing. */
export async function checkSchema(
  run: RegistryRun<FileOptions>,
  [subject, file]: [string, string],
): Promise<void> {
  const { registry, terminal, options } = run
  const verdicts = await judge(registry, await readFiles(run, subject, file), options)
  await warnIfEmpty(run, subject)
  await printResult(run, verdicts, () =>
    verdicts.flatMap(one => [summaryOf(one), ...one.messages.map(message => `  ${message}`)]),
  )
  if (verdicts.some(isRefusal)) terminal.exit(1)
}

/** A registry takes any name for a subject, so a misspelled one would go unnoticed. */
export async function warnIfEmpty({ registry, terminal }: RegistryRun, subject: string): Promise<void> {
  if ((await registry.versionsOf(subject)).length === 0)
    terminal.note(`the subject ${subject} has no versions: is its name right?`)
}

function isRefusal({ compatible, mode }: Verdict): boolean {
  return !compatible || (mode ?? 'READWRITE') !== 'READWRITE'
}

function summaryOf(verdict: Verdict): string {
  const { subject, compatible, version, mode } = verdict
  if (version) return `${subject}: registered as version ${version}`
  if (!compatible) return `${subject}: not compatible`
  return `${subject}: compatible${isRefusal(verdict) ? `, but the mode ${mode} refuses it` : ''}`
}

async function judge(
  registry: RegistryClient,
  files: readonly SchemaFile[],
  options: FileOptions,
): Promise<Verdict[]> {
  const registered = new Map<SchemaFile, RegistryVersion>()
  const query = urlPath`?normalize=${options.normalize ?? false}&verbose=true`
  const verdicts: Verdict[] = []
  const ask = async (one: SchemaFile) => {
    const request = requestOf(one, registered)
    const known = await registry.find<RegistryVersion>(
      'POST',
      urlPath`/subjects/${one.subject}` + query,
      request,
    )
    if (known) return void registered.set(one, known)
    const place = urlPath`/compatibility/subjects/${one.subject}/versions` + query
    const verdict = await registry.find<{ is_compatible: boolean; messages?: string[] }>(
      'POST',
      place,
      request,
    )
    return verdict?.is_compatible === false ? (verdict.messages ?? []) : undefined
  }
  for (const one of files) {
    const canAsk = [...one.imports.values()].every(imported => registered.has(imported))
    const messages = await (canAsk ? ask(one) : compareHere(registry, one)).catch(naming(one))
    const version = registered.get(one)?.version ?? null
    const place = urlPath`/mode/${one.subject}?defaultToGlobal=true`
    const mode = version ? null : ((await registry.find<{ mode: string }>('GET', place))?.mode ?? null)
    verdicts.push({ subject: one.subject, compatible: !messages, version, mode, messages: messages ?? [] })
  }
  return verdicts
}

/**
 * Returns why a file is incompatible, if it is. A registry cannot tell while an import is not registered, so
 * this compares the file with the versions that the level of its subject names.
 */
async function compareHere(registry: RegistryClient, file: SchemaFile): Promise<string[] | undefined> {
  const { subject } = file
  const demand = compatibilityOf(
    await registry.send<ScopeConfig>('GET', urlPath`/config/${subject}?defaultToGlobal=true`),
  )
  const numbers = await registry.versionsOf(subject)
  const format = await loadFormat(file.schemaType)
  const newer = format.parse(await sourceOf(registry, file), new SchemaBudget())
  for (const number of demand.isBackward || demand.isForward
    ? numbers.slice(demand.isTransitive ? 0 : -1).reverse()
    : []) {
    const source = await registry.sourceOf(
      subject,
      await registry.send('GET', urlPath`/subjects/${subject}/versions/${number}`),
    )
    if (source.type !== file.schemaType) return [`version ${number} has the type ${source.type}`]
    const older = format.parse(source, new SchemaBudget(), 'stored')
    const differences = [
      ...(demand.isBackward ? format.differences(newer, older, 'reader', new SchemaBudget()) : []),
      ...(demand.isForward ? format.differences(older, newer, 'writer', new SchemaBudget()) : []),
    ]
    if (differences.length > 0)
      return differences.map(
        ({ advice, kind, path }) => `against version ${number}: ${advice} (${kind} at ${path})`,
      )
  }
  return undefined
}

async function sourceOf(registry: RegistryClient, file: SchemaFile): Promise<SchemaSource> {
  const texts = new Map<string, string>()
  const visit = async (one: SchemaFile) => {
    for (const { name, text } of (await registry.sourceOf(one.subject, one)).dependencies)
      texts.set(name, text)
    for (const [name, imported] of one.imports) {
      if (texts.has(name)) continue
      await visit(imported)
      texts.set(name, imported.schema)
    }
  }
  await visit(file)
  return {
    type: file.schemaType,
    text: file.schema,
    dependencies: Array.from(texts, ([name, text]) => ({ name, text })),
  }
}

function requestOf(
  { schemaType, schema, references, imports }: SchemaFile,
  versions: ReadonlyMap<SchemaFile, RegistryVersion>,
): RegistrySchema {
  const imported = Array.from(imports, ([name, file]) => ({
    name,
    subject: file.subject,
    version: versions.get(file)!.version,
  }))
  return { schemaType, schema, references: [...references, ...imported] }
}

/** Returns a handler that adds the name of a file to an error about its schema. */
function naming(file: Pick<SchemaFile, 'path' | 'schemaType' | 'schema'>): (error: unknown) => never {
  return error => {
    if (!(error instanceof RegistryResponseError || error instanceof SchemaError)) throw error
    const isInvalid = error instanceof RegistryResponseError && error.code === RegistryCode.INVALID_SCHEMA
    const { place = '', advice = '' } = isInvalid && file.schemaType !== 'PROTOBUF' ? diagnose(file) : {}
    throw new InputError(`${file.path}${place}: ${error.message}${advice}`)
  }
}

/** Returns the line and the column at which a text stops being JSON, or advice if it has the other format. */
function diagnose({ schemaType, schema }: RegistrySchema): { place?: string; advice?: string } {
  const parser = new JsonParser(schema, { allowsComments: schemaType === 'AVRO', allowsDuplicates: true })
  try {
    const json = parser.next()
    const type = isJsonObject(json) ? json.get('type') : undefined
    if (schemaType === 'JSON' && type === 'record') return { advice: ': if it is Avro, add --type avro' }
    if (schemaType === 'AVRO' && type === 'object')
      return { advice: ': if it is JSON Schema, add --type json' }
    return {}
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
    const lines = schema.slice(0, schema.length - parser.rest.length).split('\n')
    return { place: `:${lines.length}:${lines.at(-1)!.length + 1}` }
  }
}

/** Returns the text of a file, or of standard input for `-`. */
export async function readText(terminal: Terminal, file: string): Promise<string> {
  const bytes =
    file === '-'
      ? Buffer.concat(await Array.fromAsync(terminal.input))
      : await readWhole(new NodeDisk(), file)
  return bytes.toString().replace(/^\uFEFF/, '')
}

/** Returns a file, and before it all that it imports. Each comes after those that it needs. */
async function readFiles(
  { terminal, options }: RegistryRun<FileOptions>,
  subject: string,
  file: string,
): Promise<SchemaFile[]> {
  const schemaType = (options.type?.toUpperCase() as SchemaType | undefined) ?? TYPES[extname(file)]
  if (!schemaType && TYPES[extname(subject)])
    throw new UsageError('name the subject first, and then the file')
  if (!schemaType)
    throw new UsageError(
      `${file} does not end with ${Object.keys(TYPES).join(', ')}: name its format with --type`,
    )
  const given = options.reference.map(parseReference)
  const folders = options.protoPath.length > 0 ? options.protoPath : foldersAbove(resolve(file))
  const files = new Map<string, SchemaFile>()
  const read = async (path: string, subject: string, trail: readonly string[]): Promise<SchemaFile> => {
    const schema = await readText(terminal, path)
    const names =
      schemaType === 'PROTOBUF'
        ? await importsIn(schema).catch(naming({ path, schemaType, schema }))
        : undefined
    const references = given.filter(({ name }) => names?.includes(name) ?? true)
    const imports = new Map<string, SchemaFile>()
    for (const name of names ?? []) {
      if (references.some(one => one.name === name)) continue
      if (trail.includes(name))
        throw new InputError(`${name} imports itself: ${[...trail, name].join(' → ')}`)
      if (!files.has(name))
        files.set(
          name,
          await read(await findImport(name, path, folders), qualifySubject(name, contextOf(subject)), [
            ...trail,
            name,
          ]),
        )
      imports.set(name, files.get(name)!)
    }
    return { path, subject, schemaType, schema, references, imports }
  }
  const main = await read(file, subject, [])
  return [...files.values(), main]
}

async function importsIn(text: string): Promise<string[]> {
  return (await import('../../schemas/protobuf/protobuf.ts')).importsOf(text)
}

async function findImport(name: string, importer: string, folders: readonly string[]): Promise<string> {
  for (const folder of folders) if (await new NodeDisk().exists(join(folder, name))) return join(folder, name)
  throw new InputError(
    `${importer} imports ${name}, which was not found: name its folder with --proto-path, or its subject with --reference`,
  )
}

function foldersAbove(path: string): string[] {
  return dirname(path) === path ? [] : [dirname(path), ...foldersAbove(dirname(path))]
}

function parseReference(text: string): RegistryReference {
  const [, name, subject, version] = /^([^=]+)=(.+?)(?::(\d+))?$/.exec(text) ?? []
  if (!name || !subject)
    throw new UsageError(`--reference ${text}: must be NAME=SUBJECT, or NAME=SUBJECT:VERSION`)
  return { name, subject, version: version === undefined ? -1 : Number(version) }
}
