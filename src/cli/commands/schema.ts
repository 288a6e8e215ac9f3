/** `loggerhead schema …`: manages the schemas in any registry that has the REST API of Confluent's. */

import { type Command, Option } from 'commander'
import * as v from 'valibot'
import { FoundSchema, RegistryVersion } from '../../apply/schemas/registry-api.ts'
import { urlPath } from '../../base/http/url-path.ts'
import { COMPATIBILITY_LEVELS, REGISTRY_MODES, readConfig } from '../../services/registry/state/config.ts'
import { isContext } from '../../services/registry/state/subjects.ts'
import { isConfirmed } from '../confirm.ts'
import { type ClusterFlags, withApiOptions } from '../connect/cluster-flags.ts'
import { REGISTRY } from '../connect/services.ts'
import { UsageError } from '../failure.ts'
import { printList, printResult } from '../output/results.ts'
import { pairLines, tableLines } from '../output/table.ts'
import { collectRepeated, parsePair } from '../repeated.ts'
import { type RegistryRun, withRegistry } from '../schemas/registry-client.ts'
import { checkSchema, createSchema, type NewOption, requireSubject } from '../schemas/schema-files.ts'
import { exportSchemas, importSchemas } from '../schemas/transfer.ts'
import type { Terminal } from '../terminal.ts'

const examples = `
Examples:
  loggerhead schema create orders-value order.avsc
  loggerhead schema check orders-value order.proto          exit with 1 if the file is not compatible
  loggerhead schema get orders-value 2
  loggerhead schema config orders-value FULL_TRANSITIVE
  loggerhead schema export --schema-registry-url https://old.example | loggerhead schema import -`

const SCOPE = 'a subject, or a context such as :.staging: (default: the registry)'

export function register(program: Command, terminal: Terminal): void {
  const schema = program
    .command('schema')
    .description('manage Avro, JSON Schema and Protobuf schemas in a registry')
    .addHelpText('after', examples)
  const add = <Args, Options>(
    name: string,
    description: string,
    act: (run: RegistryRun<Options>, args: Args) => Promise<void>,
    describe: (command: Command) => Command = command => command,
  ) => {
    const command = withApiOptions(describe(schema.command(name).description(description)), REGISTRY)
    command.action(async () => {
      const options = command.opts<Options & ClusterFlags>()
      await withRegistry({ terminal, options }, registry =>
        act({ registry, terminal, options }, command.processedArgs as Args),
      )
    })
  }
  add('list', 'list the latest version of each subject, or all versions of one', list, command =>
    command
      .argument('[subject]', 'the subject')
      .option('--deleted', 'list all versions, including soft-deleted ones'),
  )
  add('get', 'print a schema', get, command =>
    command
      .argument('[subject]', 'the subject')
      .argument('[version]', 'the version', 'latest')
      .option('--id <id>', 'print the schema with this id or GUID')
      .option('--deleted', 'include soft-deleted versions'),
  )
  add('create', 'register a schema, and the files that a .proto file imports', createSchema, withFile)
  add(
    'check',
    'check whether a schema is compatible, and explain any incompatibility',
    checkSchema,
    command => withNew(withFile(command)),
  )
  add('delete', 'soft-delete a subject or a version; its records can still be read', remove, command =>
    command
      .argument('<subject>', 'the subject')
      .argument('[version]', 'the version (default: all)')
      .option('--permanent', 'delete permanently; asks for confirmation')
      .option('--yes', 'skip the confirmation prompt'),
  )
  add('config', 'show or change the compatibility level and other settings', configure, command =>
    withNew(command)
      .argument('[subject]', SCOPE)
      .argument('[level]', 'NONE, BACKWARD, FORWARD or FULL; the last three also with _TRANSITIVE')
      .option(
        '-s, --set <name=value>',
        'another setting, such as normalize=true; may be repeated',
        collectRepeated,
        [],
      )
      .option('--reset', 'remove the existing overrides first'),
  )
  add('mode', 'show or change whether schemas can be registered', changeMode, command =>
    withNew(command)
      .argument('[subject]', SCOPE)
      .argument('[mode]', 'READWRITE, READONLY or IMPORT')
      .option('--force', 'set IMPORT even if there are schemas')
      .option('--reset', 'remove the mode override'),
  )
  add('export', 'print all schemas with their ids and settings, as JSON', exportSchemas, command =>
    command.option('--partial', 'export even if ACLs hide some subjects'),
  )
  add('import', 'import schemas from an export, preserving their ids', importSchemas, command =>
    command.argument('<file>', 'the output of loggerhead schema export, or - for standard input'),
  )
}

function withNew(command: Command): Command {
  return command.option('--new', 'accept a subject that does not exist yet')
}

function withFile(command: Command): Command {
  return command
    .argument('<subject>', 'the subject, such as orders-value for the values of the topic orders')
    .argument('<file>', 'an .avsc, .json or .proto file, or - for standard input')
    .addOption(
      new Option('--type <type>', 'the schema format (default: inferred from the file extension)').choices([
        'avro',
        'json',
        'protobuf',
      ]),
    )
    .option(
      '--reference <name=subject[:version]>',
      'a schema that this one references; may be repeated',
      collectRepeated,
      [],
    )
    .option(
      '-I, --proto-path <dir>',
      "where to search for imports (default: the file's directory and its parents); may be repeated",
      collectRepeated,
      [],
    )
    .option('--normalize', 'have the registry normalize the schema')
}

async function list(run: RegistryRun<{ deleted?: boolean }>, [subject]: [string?]): Promise<void> {
  const { registry, options } = run
  const query = { subjectPrefix: subject ?? ':*:', latestOnly: `${!subject && !options.deleted}` }
  const found = await (options.deleted ? registry.listWithDeleted(query) : registry.list(query))
  const rows = found
    .filter(one => one.subject === (subject ?? one.subject))
    .map(({ subject, version, id, schemaType, deleted }) => ({
      subject,
      version,
      id,
      type: schemaType ?? 'AVRO',
      deleted: deleted ?? false,
    }))
  // The registry says what is wrong with the subject.
  if (subject !== undefined && rows.length === 0)
    await registry.send('GET', urlPath`/subjects/${subject}/versions`)
  await printList(run, rows, 'there are no schemas', () =>
    tableLines(
      ['SUBJECT', 'VERSION', 'ID', 'TYPE', ...(options.deleted ? ['DELETED'] : [])],
      rows.map(({ deleted, ...row }) => [...Object.values(row), ...(options.deleted ? [deleted] : [])]),
    ),
  )
}

async function get(
  run: RegistryRun<{ id?: string; deleted?: boolean }>,
  [subject, version]: [string | undefined, string],
): Promise<void> {
  const { id, deleted = false } = run.options
  if (subject === undefined && id === undefined) throw new UsageError('specify a subject, or an id with --id')
  const place =
    id === undefined
      ? urlPath`/subjects/${subject!}/versions/${version}?deleted=${deleted}`
      : urlPath`/schemas/${id.includes('-') ? 'guids' : 'ids'}/${id}` +
        (subject ? urlPath`?subject=${subject}` : '')
  const found = await run.registry.read(FoundSchema, 'GET', place)
  await printResult(run, found, () => [found.schema.trimEnd()])
}

async function remove(
  run: RegistryRun<{ permanent?: boolean; yes?: boolean }>,
  [subject, given]: [string, string?],
): Promise<void> {
  const { registry, options } = run
  // After the soft deletion, another version would be the latest.
  const version =
    given === undefined
      ? undefined
      : (
          await registry.read(
            RegistryVersion,
            'GET',
            urlPath`/subjects/${subject}/versions/${given}?deleted=true`,
          )
        ).version
  const place =
    version === undefined ? urlPath`/subjects/${subject}` : urlPath`/subjects/${subject}/versions/${version}`
  if (options.permanent) {
    const question = `Permanently delete ${version === undefined ? '' : `version ${version} of `}${subject}?`
    const loss = 'records that use its schema ids can then no longer be decoded'
    if (!(await isConfirmed(run, [loss], question))) return
    await registry.find(v.unknown(), 'DELETE', place)
  }
  const versions = [
    await registry.read(
      v.union([v.number(), v.array(v.number())]),
      'DELETE',
      place + urlPath`?permanent=${options.permanent ?? false}`,
    ),
  ].flat()
  const result = { subject, versions, permanent: options.permanent ?? false }
  await printResult(run, result, () =>
    tableLines(
      ['SUBJECT', 'VERSION', 'STATUS'],
      versions.map(one => [subject, one, result.permanent ? 'deleted' : 'soft-deleted']),
    ),
  )
}

type ScopeArguments = [first?: string, second?: string]

/** Returns the scope and the new value. A value alone is one for the registry. */
function scopeAndValue(
  [first = '', second]: ScopeArguments,
  values: readonly string[],
): [string, string | undefined] {
  const upper = first.toUpperCase()
  if (second === undefined && first !== upper && values.includes(upper))
    throw new UsageError(`write ${upper} in upper case, or :.:${first} for the subject of that name`)
  return second === undefined && values.includes(first) ? ['', first] : [first, second]
}

async function configure(
  run: RegistryRun<{ set: string[]; reset?: boolean } & NewOption>,
  args: ScopeArguments,
): Promise<void> {
  const { registry, options } = run
  const [scope, compatibility] = scopeAndValue(args, COMPATIBILITY_LEVELS)
  const place = urlPath`/config/${scope}`
  const changes = options.set.map(parseSetting)
  if (compatibility !== undefined) changes.push(['compatibility', compatibility])
  // An alias never has versions of its own.
  if (!isContext(scope) && !changes.some(([name]) => name === 'alias')) await requireSubject(run, scope)
  if (options.reset) await registry.find(v.unknown(), 'DELETE', place)
  if (changes.length > 0) await registry.send('PUT', place, Object.fromEntries(changes))
  await showSettings(run, place)
}

/** Returns a field of a request. Its value is a flag, null or an object if the text is one. */
function parseSetting(pair: string): [string, unknown] {
  const [given, text] = parsePair(pair, '--set')
  const name = given === 'compatibilityLevel' ? 'compatibility' : given
  const names = Object.keys(readConfig({}))
  if (name !== 'compatibility' && !names.includes(name))
    throw new UsageError(`--set ${given}: must be one of ${names.join(', ')}`)
  try {
    return [name, /^(?:true$|false$|null$|\{)/.test(text) ? JSON.parse(text) : text]
  } catch (error) {
    throw new UsageError(`--set ${given}: the value is not JSON (${(error as Error).message})`)
  }
}

async function changeMode(
  run: RegistryRun<{ force?: boolean; reset?: boolean } & NewOption>,
  args: ScopeArguments,
): Promise<void> {
  const { registry, options } = run
  const [scope, mode] = scopeAndValue(args, REGISTRY_MODES)
  const place = urlPath`/mode/${scope}`
  if (!isContext(scope)) await requireSubject(run, scope)
  if (options.reset) await registry.find(v.unknown(), 'DELETE', place)
  if (mode !== undefined)
    await registry.send('PUT', place + urlPath`?force=${options.force ?? false}`, { mode })
  await showSettings(run, place)
}

/** Prints the config or the mode that applies, whether it is inherited or not. */
async function showSettings(run: RegistryRun, place: string) {
  const settings = await run.registry.read(v.looseObject({}), 'GET', `${place}?defaultToGlobal=true`)
  await printResult(run, settings, () =>
    pairLines(
      Object.entries(settings).map(([name, value]) => [
        name,
        typeof value === 'object' ? JSON.stringify(value) : String(value),
      ]),
    ),
  )
}
