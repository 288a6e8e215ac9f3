/**
 * `loggerhead schema create` and `check`: register or judge a schema from a file, together with the files
 * that it imports.
 */
import * as v from 'valibot'
import type { RegistryReference } from '../../apply/schemas/registry-api.ts'
import {
  isRefusal,
  judgeSchemas,
  readSchemaFiles,
  registerSchemas,
  type SchemaFile,
  SchemaFileError,
  schemaTypeOf,
  summaryOf,
} from '../../apply/schemas/schema-files.ts'
import { didYouMean } from '../../base/did-you-mean.ts'
import { urlPath } from '../../base/http/url-path.ts'
import { readInputFile } from '../../base/node/input-file.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import type { SchemaType } from '../../schemas/format.ts'
import type { ClusterFlags } from '../connect/cluster-flags.ts'
import { InputError, UsageError } from '../failure.ts'
import { printResult } from '../output/results.ts'
import { tableLines } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'
import type { RegistryRun } from './registry-client.ts'

export interface FileOptions extends ClusterFlags {
  type?: string
  reference: string[]
  protoPath: string[]
  normalize?: boolean
}

export interface NewOption {
  new?: boolean
}

export async function createSchema(
  run: RegistryRun<FileOptions>,
  [subject, file]: [string, string],
): Promise<void> {
  const { registry, options } = run
  const files = await readFiles(run, subject, file).catch(asInputError)
  // A file that is refused must not add versions of its imports.
  const refused =
    files.length > 1 && (await judgeSchemas(registry, files, options).catch(asInputError)).find(isRefusal)
  if (refused)
    throw new InputError(['nothing was registered', summaryOf(refused), ...refused.messages].join(': '))
  const created = await registerSchemas(registry, files, options).catch(asInputError)
  const rows = [...created].map(([{ subject }, { version, id }]) => ({ subject, version, id }))
  await printResult(run, rows, () => tableLines(['SUBJECT', 'VERSION', 'ID'], rows.map(Object.values)))
}

/** Says what `createSchema` would do, and changes nothing. */
export async function checkSchema(
  run: RegistryRun<FileOptions & NewOption>,
  [subject, file]: [string, string],
): Promise<void> {
  const { registry, terminal, options } = run
  const files = await readFiles(run, subject, file).catch(asInputError)
  const verdicts = await judgeSchemas(registry, files, options).catch(asInputError)
  // A file that is invalid is reported first, because that needs no subject.
  if (!verdicts.some(isRefusal)) await requireSubject(run, subject)
  await printResult(run, verdicts, () =>
    verdicts.flatMap(one => [summaryOf(one), ...one.messages.map(message => `  ${message}`)]),
  )
  if (verdicts.some(isRefusal)) terminal.exit(1)
}

/**
 * Throws if the registry knows nothing of a subject. It takes any name, so a misspelled one would be
 * compatible with every schema, and would accept every setting.
 */
export async function requireSubject({ registry, options }: RegistryRun<NewOption>, subject: string) {
  if (options.new) return
  const places = [
    urlPath`/subjects/${subject}/versions?deleted=true`,
    urlPath`/config/${subject}`,
    urlPath`/mode/${subject}`,
  ]
  for (const place of places) if (await registry.find(v.unknown(), 'GET', place)) return
  const close = didYouMean(subject, await registry.subjects())
  throw new InputError(`there is no subject ${subject}${close || '.'} If it is a new one, add --new`)
}

/** Returns the text of a file, or of standard input for `-`. */
export async function readText(terminal: Terminal, file: string): Promise<string> {
  const bytes =
    file === '-' ? Buffer.concat(await Array.fromAsync(terminal.input)) : await readInputFile(file)
  return bytes.toString().replace(/^\uFEFF/, '')
}

/** Returns a file, and before it all that it imports. Each comes after those that it needs. */
async function readFiles(
  { terminal, options }: RegistryRun<FileOptions>,
  subject: string,
  file: string,
): Promise<SchemaFile[]> {
  const type = (options.type?.toUpperCase() as SchemaType | undefined) ?? schemaTypeOf(file)
  if (!type && schemaTypeOf(subject)) throw new UsageError('specify the subject first, and then the file')
  if (!type)
    throw new UsageError(`${file} does not end with .avsc, .json or .proto: specify its format with --type`)
  const source = { disk: new NodeDisk(), read: (path: string) => readText(terminal, path) }
  const references = options.reference.map(parseReference)
  return readSchemaFiles(source, { subject, path: file, type, references, folders: options.protoPath })
}

/** Lets the command report a problem of a file in one line. */
function asInputError(error: unknown): never {
  if (!(error instanceof SchemaFileError)) throw error
  const advice = error.isImportMissing
    ? ': specify its directory with --proto-path, or its subject with --reference'
    : error.likelyType
      ? `: if it is ${error.likelyType === 'AVRO' ? 'Avro' : 'JSON Schema'}, add --type ${error.likelyType.toLowerCase()}`
      : ''
  throw new InputError(error.message + advice)
}

function parseReference(text: string): RegistryReference {
  const [, name, subject, version] = /^([^=]+)=(.+?)(?::(\d+))?$/.exec(text) ?? []
  if (!name || !subject)
    throw new UsageError(`--reference ${text}: must be NAME=SUBJECT, or NAME=SUBJECT:VERSION`)
  return { name, subject, version: version === undefined ? -1 : Number(version) }
}
