/**
 * `loggerhead schema export` and `import`: copy a registry through its API, with the same ids.
 *
 *     compare ─► mode IMPORT where versions are missing ─► versions ─► soft deletions ─► configs ─► modes
 *
 * Invariants:
 * - An import writes only what the registry lacks, so it can be run again after any step.
 * - It writes nothing if the registry has another schema under one of its ids or versions.
 */

import * as v from 'valibot'
import {
  Registration,
  RegistryConfig,
  RegistryMode,
  type RegistrySchema,
  RegistryVersion,
} from '../../apply/schemas/registry-api.ts'
import { urlPath } from '../../base/http/url-path.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import {
  contextOf,
  GLOBAL_SCOPE,
  joinSubject,
  qualifySubject,
} from '../../services/registry/state/subjects.ts'
import { InputError } from '../failure.ts'
import { ProgressLine } from '../output/progress.ts'
import { printResult } from '../output/results.ts'
import { pairLines } from '../output/table.ts'
import {
  type RegistryClient,
  RegistryResponseError,
  type RegistryRun,
  subjectVersionKey,
} from './registry-client.ts'
import { readText } from './schema-files.ts'

const FORMAT = 'loggerhead-schemas-1'

/** The own config and mode of a subject or a context. The scope '' is the default context. */
const Settings = v.object({ scope: v.string(), config: v.optional(RegistryConfig), ...RegistryMode.entries })
type Settings = v.InferOutput<typeof Settings>

/** The contents of a file. */
const Export = v.object({
  format: v.literal(FORMAT),
  versions: v.array(RegistryVersion),
  settings: v.array(Settings),
})
type Export = v.InferOutput<typeof Export>

const REQUESTS_AT_ONCE = 8
const DEFAULT_CONFIG = '{"compatibilityLevel":"BACKWARD"}'

export async function exportSchemas(run: RegistryRun<{ partial?: boolean }>): Promise<void> {
  const { registry, terminal, options } = run
  const all = await registry.listWithDeleted({ aliases: 'true' })
  const hidesSubjects = await registry.hidesSubjects()
  if (hidesSubjects && !options.partial)
    throw new InputError(
      'nothing was exported, because ACLs hide some subjects from this user: grant it DESCRIBE on all ' +
        'topics, or add --partial to export the others',
    )
  const contexts = await registry.read(v.array(v.string()), 'GET', '/contexts')
  const subjects = all.flatMap(({ subject, aliases }) => [subject, ...(aliases ?? [])])
  const scopes = [GLOBAL_SCOPE, '', ...contexts.map(context => joinSubject(context, '')), ...subjects]
  const found = await readSettings(registry, scopes)
  // These scopes answer even without a config. That answer must not override another registry's default.
  for (const scope of [GLOBAL_SCOPE, '']) {
    const { config, mode } = found.get(scope)!
    if (config && JSON.stringify(config) !== DEFAULT_CONFIG) break
    found.set(scope, { scope, mode })
  }
  const settings = [...found.values()].filter(({ config, mode }) => config ?? mode)
  const versions = all.map(one => ({
    subject: one.subject,
    version: one.version,
    id: one.id,
    ...definitionOf(one),
    deleted: one.deleted,
  }))
  // One line for each entry, so that two files can be compared.
  const lines = (entries: readonly object[]) => entries.map(entry => `\n${JSON.stringify(entry)}`).join(',')
  await printResult({ terminal, options }, { format: FORMAT, versions, settings }, () => [
    `{"format":"${FORMAT}","versions":[${lines(versions)}\n],"settings":[${lines(settings)}\n]}`,
  ])
  if (hidesSubjects === undefined && registry.hasLogin)
    terminal.note(
      `versions in the export: ${all.length}; this registry does not tell whether it hides others from this user`,
    )
}

export async function importSchemas(run: RegistryRun, [file]: [string]): Promise<void> {
  const { registry, terminal } = run
  const { versions, settings } = parseExport(await readText(terminal, file), file)
  const present = new Map((await registry.listWithDeleted()).map(one => [subjectVersionKey(one), one]))
  await requireNoConflict(registry, versions, present)
  const ordered = inOrderOfReferences(versions)
  const missing = ordered.filter(one => !present.has(subjectVersionKey(one)))
  const deletions = ordered
    .filter(one => one.deleted && !present.get(subjectVersionKey(one))?.deleted)
    .reverse()
  const scopes = scopesOf([...missing, ...deletions])
  await forEachConcurrently(REQUESTS_AT_ONCE, scopes, async scope => {
    await registry.send('PUT', urlPath`/mode/${scope}?force=true`, { mode: 'IMPORT' })
  })
  const progress = new ProgressLine(terminal, new NodeClock())
  for (const [done, one] of missing.entries()) {
    const request = { id: one.id, version: one.version, ...definitionOf(one) }
    const stored = await registry
      .read(Registration, 'POST', urlPath`/subjects/${one.subject}/versions`, request)
      .catch(naming(one, '; until then, IMPORT mode rejects new schemas, which could take its ids'))
    if (one.ruleSet && !stored.ruleSet)
      terminal.note(`${subjectVersionKey(one)} has rules, and this registry did not keep them`)
    progress.show(() => ({
      name: 'importing',
      done,
      total: missing.length,
      amountText: count => `${count} versions`,
    }))
  }
  for (const one of deletions)
    await registry
      .send('DELETE', urlPath`/subjects/${one.subject}/versions/${one.version}`)
      .catch(naming(one))
  await writeSettings(registry, settings, versions)
  progress.end()
  const result = { imported: missing.length, present: versions.length - missing.length }
  await printResult(run, result, () =>
    pairLines([
      ['IMPORTED', result.imported],
      ['ALREADY PRESENT', result.present],
    ]),
  )
}

/** Returns the contexts and then the subjects of versions. Any subject of a context could take their ids. */
function scopesOf(versions: readonly RegistryVersion[]): Set<string> {
  const subjects = versions.map(({ subject }) => subject)
  return new Set([...subjects.map(subject => joinSubject(contextOf(subject), '')), ...subjects])
}

function definitionOf({ schemaType, references, metadata, ruleSet, schema }: RegistrySchema): RegistrySchema {
  return {
    schemaType: schemaType ?? 'AVRO',
    references: references?.length ? references : undefined,
    metadata,
    ruleSet,
    schema,
  }
}

async function readSettings(
  registry: RegistryClient,
  scopes: readonly string[],
): Promise<Map<string, Settings>> {
  const found = new Map<string, Settings>(scopes.map(scope => [scope, { scope }]))
  await forEachConcurrently(REQUESTS_AT_ONCE, found.keys(), async scope => {
    // The default context always answers. Its default must not hide what it inherits.
    const query = urlPath`?defaultToGlobal=${scope === ''}`
    const config = await registry.find(RegistryConfig, 'GET', urlPath`/config/${scope}` + query)
    const { mode } = (await registry.find(RegistryMode, 'GET', urlPath`/mode/${scope}` + query)) ?? {}
    found.set(scope, { scope, config, mode })
  })
  return found
}

/** Sets all configs before any mode, because READONLY refuses a config. Ends the mode IMPORT. */
async function writeSettings(
  registry: RegistryClient,
  settings: readonly Settings[],
  versions: readonly RegistryVersion[],
): Promise<void> {
  const wanted = new Map(settings.map(one => [one.scope, one]))
  const present = await readSettings(registry, [...wanted.keys(), ...scopesOf(versions)])
  for (const { scope, config = {} } of settings) {
    const has = ([name, value]: [string, unknown]) =>
      JSON.stringify(value) === JSON.stringify(present.get(scope)!.config?.[name])
    const { compatibilityLevel: compatibility, ...others } = config
    if (!Object.entries(config).every(has))
      await registry.send('PUT', urlPath`/config/${scope}`, { compatibility, ...others })
  }
  // Subjects come before their contexts, whose mode may forbid any change.
  for (const { scope, mode: now } of [...present.values()].reverse()) {
    const mode = wanted.get(scope)?.mode
    if (mode && mode !== now) await registry.send('PUT', urlPath`/mode/${scope}?force=true`, { mode })
    if (!mode && now === 'IMPORT') await registry.send('DELETE', urlPath`/mode/${scope}`)
  }
}

/** Confluent's registry would overwrite a version, and records with its id could then no longer be read. */
async function requireNoConflict(
  registry: RegistryClient,
  versions: readonly RegistryVersion[],
  present: ReadonlyMap<string, RegistryVersion>,
): Promise<void> {
  const idOf = ({ subject, id }: RegistryVersion) => `${id} ${contextOf(subject)}`
  const byId = new Map(Array.from(present.values(), one => [idOf(one), one]))
  // Two registries may spell the same schema in different ways.
  const isSame = async (one: RegistryVersion, rival: RegistryVersion) =>
    one.id === rival.id &&
    (JSON.stringify([one.schema, definitionOf(one).references]) ===
      JSON.stringify([rival.schema, definitionOf(rival).references]) ||
      (
        await registry
          .find(RegistryVersion, 'POST', urlPath`/subjects/${rival.subject}?deleted=true`, definitionOf(one))
          .catch(naming(one))
      )?.id === one.id)
  for (const one of versions) {
    const rival = present.get(subjectVersionKey(one)) ?? byId.get(idOf(one))
    if (!rival || (await isSame(one, rival))) continue
    const problem = `${subjectVersionKey(one)} has the id ${one.id} in the file, but the registry has another schema as ${subjectVersionKey(rival)}, with the id ${rival.id}`
    throw new InputError(`nothing was imported: ${problem}; import into an empty registry`)
  }
}

/** Returns the versions so that each comes after those to which it refers. */
function inOrderOfReferences(versions: readonly RegistryVersion[]): RegistryVersion[] {
  const left = new Map(versions.map(one => [subjectVersionKey(one), one]))
  const ordered: RegistryVersion[] = []
  const visit = (key: string) => {
    const one = left.get(key)
    if (!one) return
    left.delete(key)
    for (const { subject, version } of one.references ?? [])
      visit(subjectVersionKey({ subject: qualifySubject(subject, contextOf(one.subject)), version }))
    ordered.push(one)
  }
  for (const key of left.keys()) visit(key)
  return ordered
}

function naming(version: RegistryVersion, more = ''): (error: unknown) => never {
  return error => {
    if (!(error instanceof RegistryResponseError)) throw error
    throw new InputError(
      `the import stopped at ${subjectVersionKey(version)}: ${error.message}; correct that, and run it ` +
        `again${more}`,
    )
  }
}

function parseExport(text: string, file: string): Export {
  try {
    const parsed: unknown = JSON.parse(text)
    if (v.is(Export, parsed)) return parsed
  } catch {
    // The message below says what is wanted.
  }
  throw new InputError(`${file} is not the complete output of loggerhead schema export`)
}
