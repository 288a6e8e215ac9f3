/**
 * Reads, checks and registers a schema together with the files that it imports, for `apply` and `loggerhead
 * schema`. An imported file has the subject that Confluent's serializers give it: its path in the import.
 */
import * as v from 'valibot'
import type { Disk } from '../../base/disk.ts'
import { urlPath } from '../../base/http/url-path.ts'
import { isJsonObject, JsonError, JsonParser } from '../../base/json/json-parser.ts'
import { SchemaBudget, SchemaError, type SchemaSource, type SchemaType } from '../../schemas/format.ts'
import { loadFormat } from '../../schemas/formats.ts'
import {
  type CompatibilityLevel,
  compatibilityOf,
  type ScopeConfig,
} from '../../services/registry/state/config.ts'
import { RegistryCode } from '../../services/registry/state/errors.ts'
import { contextOf, qualifySubject } from '../../services/registry/state/subjects.ts'
import {
  FoundSchema,
  Registration,
  type RegistryApi,
  RegistryConfig,
  RegistryMode,
  type RegistryReference,
  type RegistrySchema,
  RegistryVersion,
  registryStatusOf,
} from './registry-api.ts'

type RegisteredVersion = Pick<RegistryVersion, 'id' | 'version'>

const CompatibilityVerdict = v.object({
  is_compatible: v.boolean(),
  messages: v.nullish(v.array(v.string())),
})

export interface SchemaFile extends RegistrySchema {
  readonly path: string
  readonly subject: string
  readonly schemaType: SchemaType
  /** Those of the command line. */
  readonly references: RegistryReference[]
  readonly imports: ReadonlyMap<string, SchemaFile>
}

/** The answer that the registration of a file would get. */
export interface SchemaVerdict {
  readonly subject: string
  readonly compatible: boolean
  /** The version that has this schema already. */
  readonly version: number | null
  /** The mode of the subject, if a version must be added. */
  readonly mode: string | null
  readonly messages: readonly string[]
}

/** A file cannot be used as a schema. The message begins with its path. */
export class SchemaFileError extends Error {
  override name = 'SchemaFileError'
  /** The format that the file seems to have, if that is not the given one. */
  readonly likelyType: SchemaType | undefined
  readonly isImportMissing: boolean

  constructor(
    message: string,
    cause: { likelyType?: SchemaType | undefined; isImportMissing?: boolean } = {},
  ) {
    super(message)
    this.likelyType = cause.likelyType
    this.isImportMissing = cause.isImportMissing ?? false
  }
}

interface SchemaLocation {
  readonly subject: string
  readonly path: string
  readonly type: SchemaType
  readonly references?: readonly RegistryReference[]
  /** Where imports are looked up. The default is the folder of the file, and those above it. */
  readonly folders?: readonly string[]
}

const TYPES: Readonly<Record<string, SchemaType>> = { '.avsc': 'AVRO', '.json': 'JSON', '.proto': 'PROTOBUF' }

/** Returns the format that the extension of a file stands for. */
export function schemaTypeOf(path: string): SchemaType | undefined {
  return Object.entries(TYPES).find(([extension]) => path.endsWith(extension))?.[1]
}

/** Returns a file, and before it all that it imports. Each comes after those that it needs. */
export async function readSchemaFiles(
  source: { readonly disk: Disk; read(path: string): Promise<string> },
  { subject, path: file, type: schemaType, references: given = [], folders: named = [] }: SchemaLocation,
): Promise<SchemaFile[]> {
  const { disk } = source
  const folders = named.length > 0 ? named : foldersAbove(disk.absolute(file))
  const files = new Map<string, SchemaFile>()
  const read = async (path: string, subject: string, trail: readonly string[]): Promise<SchemaFile> => {
    const schema = await source.read(path)
    const names =
      schemaType === 'PROTOBUF'
        ? await importsIn(schema).catch(naming({ path, schemaType, schema }))
        : undefined
    const references = given.filter(({ name }) => names?.includes(name) ?? true)
    const imports = new Map<string, SchemaFile>()
    for (const name of names ?? []) {
      if (references.some(one => one.name === name)) continue
      if (trail.includes(name))
        throw new SchemaFileError(`${name} imports itself: ${[...trail, name].join(' → ')}`)
      if (!files.has(name)) {
        const found = await findImport(disk, name, path, folders)
        files.set(name, await read(found, qualifySubject(name, contextOf(subject)), [...trail, name]))
      }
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

async function findImport(disk: Disk, name: string, importer: string, folders: readonly string[]) {
  for (const path of folders.map(folder => `${folder.replace(/\/$/, '')}/${name}`))
    if (await disk.exists(path)) return path
  throw new SchemaFileError(`${importer} imports ${name}, which was not found`, { isImportMissing: true })
}

/** Returns the folders that contain an absolute path, the closest first. The root is an empty text. */
export function foldersAbove(path: string): string[] {
  return Array.from(path.matchAll(/[\\/]/g), ({ index }) => path.slice(0, index)).reverse()
}

/** Parses a file that has no references, without a registry. */
export async function requireValidSchema(file: SchemaFile): Promise<void> {
  const format = await loadFormat(file.schemaType)
  await sourceOf(undefined, file)
    .then(source => format.parse(source, new SchemaBudget()))
    .catch(naming(file))
}

/** Registers the files in order, and returns their versions. A registered file keeps its version. */
export async function registerSchemas(
  registry: RegistryApi,
  files: readonly SchemaFile[],
  { normalize = false }: { normalize?: boolean | undefined },
): Promise<Map<SchemaFile, RegisteredVersion>> {
  const created = new Map<SchemaFile, RegisteredVersion>()
  const query = urlPath`?normalize=${normalize}`
  for (const one of files) {
    const request = requestOf(one, created)
    const { id, version } = await registry
      .read(Registration, 'POST', urlPath`/subjects/${one.subject}/versions` + query, request)
      .catch(naming(one))
    // Old registries answer only with the id.
    created.set(
      one,
      version
        ? { id, version }
        : await registry.read(RegistryVersion, 'POST', urlPath`/subjects/${one.subject}` + query, request),
    )
  }
  return created
}

export function isRefusal({ compatible, mode }: SchemaVerdict): boolean {
  return !compatible || (mode ?? 'READWRITE') !== 'READWRITE'
}

export function summaryOf(verdict: SchemaVerdict): string {
  const { subject, compatible, version, mode } = verdict
  if (version) return `${subject}: registered as version ${version}`
  if (!compatible) return `${subject}: not compatible`
  return `${subject}: compatible${isRefusal(verdict) ? `, but the mode ${mode} rejects it` : ''}`
}

/**
 * Returns what the registry would say to each file, and changes nothing. `newLevel` is a compatibility level
 * that the subject of the last file will have by then.
 */
export async function judgeSchemas(
  registry: RegistryApi,
  files: readonly SchemaFile[],
  options: { normalize?: boolean | undefined; newLevel?: CompatibilityLevel | undefined },
): Promise<SchemaVerdict[]> {
  const registered = new Map<SchemaFile, RegisteredVersion>()
  const query = urlPath`?normalize=${options.normalize ?? false}&verbose=true`
  const verdicts: SchemaVerdict[] = []
  const newLevelOf = (one: SchemaFile) => (one === files.at(-1) ? options.newLevel : undefined)
  const ask = async (one: SchemaFile) => {
    const request = requestOf(one, registered)
    const known = await registry.find(
      RegistryVersion,
      'POST',
      urlPath`/subjects/${one.subject}` + query,
      request,
    )
    if (known) return void registered.set(one, known)
    if (newLevelOf(one)) return compareHere(registry, one, newLevelOf(one))
    const place = urlPath`/compatibility/subjects/${one.subject}/versions` + query
    const verdict = await registry.find(CompatibilityVerdict, 'POST', place, request)
    return verdict?.is_compatible === false ? (verdict.messages ?? []) : undefined
  }
  for (const one of files) {
    const canAsk = [...one.imports.values()].every(imported => registered.has(imported))
    const messages = await (canAsk ? ask(one) : compareHere(registry, one, newLevelOf(one))).catch(
      naming(one),
    )
    const version = registered.get(one)?.version ?? null
    const place = urlPath`/mode/${one.subject}?defaultToGlobal=true`
    const mode = version ? null : ((await registry.find(RegistryMode, 'GET', place))?.mode ?? null)
    verdicts.push({ subject: one.subject, compatible: !messages, version, mode, messages: messages ?? [] })
  }
  return verdicts
}

/**
 * Returns why a file is incompatible, if it is. A registry cannot tell while an import is not registered or
 * the level is yet to change, so this compares the file with the versions that the level names.
 */
async function compareHere(
  registry: RegistryApi,
  file: SchemaFile,
  newLevel: CompatibilityLevel | undefined,
): Promise<string[] | undefined> {
  const { subject } = file
  const config = (await registry.read(
    RegistryConfig,
    'GET',
    urlPath`/config/${subject}?defaultToGlobal=true`,
  )) as ScopeConfig
  const demand = compatibilityOf({
    ...config,
    compatibilityLevel: newLevel ?? config.compatibilityLevel ?? undefined,
  })
  const numbers = await registry.versionsOf(subject)
  const format = await loadFormat(file.schemaType)
  const newer = format.parse(await sourceOf(registry, file), new SchemaBudget())
  for (const number of demand.isBackward || demand.isForward
    ? numbers.slice(demand.isTransitive ? 0 : -1).reverse()
    : []) {
    const source = await registry.sourceOf(
      subject,
      await registry.read(FoundSchema, 'GET', urlPath`/subjects/${subject}/versions/${number}`),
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

/** Without a registry, the file must have no references. */
async function sourceOf(registry: RegistryApi | undefined, file: SchemaFile): Promise<SchemaSource> {
  const texts = new Map<string, string>()
  const visit = async (one: SchemaFile) => {
    for (const { name, text } of (await registry?.sourceOf(one.subject, one))?.dependencies ?? [])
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
  versions: ReadonlyMap<SchemaFile, RegisteredVersion>,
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
    if (!(error instanceof SchemaError || (registryStatusOf(error) ?? 500) < 500)) throw error
    const isInvalid =
      error instanceof SchemaError || (error as { code: number }).code === RegistryCode.INVALID_SCHEMA
    const { place = '', likelyType } = isInvalid && file.schemaType !== 'PROTOBUF' ? diagnose(file) : {}
    throw new SchemaFileError(`${file.path}${place}: ${(error as Error).message}`, { likelyType })
  }
}

/** Returns the line and the column at which a text stops being JSON, or the format that it seems to have. */
function diagnose({ schemaType, schema }: RegistrySchema): { place?: string; likelyType?: SchemaType } {
  const parser = new JsonParser(schema, { allowsComments: schemaType === 'AVRO', allowsDuplicates: true })
  try {
    const json = parser.next()
    const type = isJsonObject(json) ? json.get('type') : undefined
    if (schemaType === 'JSON' && type === 'record') return { likelyType: 'AVRO' }
    if (schemaType === 'AVRO' && type === 'object') return { likelyType: 'JSON' }
    return {}
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
    const lines = schema.slice(0, schema.length - parser.rest.length).split('\n')
    return { place: `:${lines.length}:${lines.at(-1)!.length + 1}` }
  }
}
