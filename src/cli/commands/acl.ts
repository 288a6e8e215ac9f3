/** `loggerhead acl …`: creates, lists and deletes access rules. */
import type { Command } from 'commander'
import { createAcls, deleteAcls, findAcls } from '../../client/admin/acls.ts'
import { type Acl, AclOperation, AclPermission, PatternType, ResourceType } from '../../security/acl.ts'
import { isConfirmed } from '../confirm.ts'
import { withClient, withClusterFlags } from '../connect/cluster-flags.ts'
import { kafkaText, UsageError } from '../failure.ts'
import { printList, printResult } from '../output/results.ts'
import { tableLines } from '../output/table.ts'
import { collectRepeated } from '../repeated.ts'
import type { CommandRun, Terminal } from '../terminal.ts'
import { type AclOptions, filtersFrom, newRulesFrom, selectsAll, wordFor } from './acl/selection.ts'

interface DeleteOptions extends AclOptions {
  all?: boolean
  dry?: boolean
  yes?: boolean
}

const examples = `
Operations:
  all, read, write, create, delete, alter, describe, cluster-action, describe-configs,
  alter-configs, idempotent-write, create-tokens, describe-tokens, two-phase-commit

Examples:
  loggerhead acl create --allow-principal ann --operation read --topic orders --group readers
  loggerhead acl create --allow-principal ann --operation write --topic team- --resource-pattern-type prefixed
  loggerhead acl create --deny-principal '*' --deny-host 10.0.0.9 --operation all --cluster
  loggerhead acl list --topic orders --resource-pattern-type match
  loggerhead acl delete --allow-principal ann --topic orders`

export function register(program: Command, terminal: Terminal): void {
  const acl = program
    .command('acl')
    .description('create, list and delete ACLs')
    .addHelpText('after', examples)
  const create = acl
    .command('create')
    .description('create an ACL for each combination of resource, principal and operation')
  withSelection(create).action((options: AclOptions) => addRules({ terminal, options }))
  const list = acl.command('list').description('list all ACLs, or those that match the options')
  withSelection(list).action((options: AclOptions) => listRules({ terminal, options }))
  const remove = acl
    .command('delete')
    .description('delete the ACLs that match the options; asks for confirmation')
    .option('--all', 'delete all ACLs')
    .option('-d, --dry', 'show the matching ACLs without deleting them')
    .option('--yes', 'skip the confirmation prompt')
  withSelection(remove).action((options: DeleteOptions) => removeRules({ terminal, options }))
}

function withSelection(command: Command): Command {
  const repeated: [flags: string, description: string][] = [
    ['--allow-principal <user>', 'principal to allow; * matches all users'],
    ['--deny-principal <user>', 'principal to deny'],
    ['--allow-host <address>', 'client IP address or CIDR range (default: all)'],
    ['--deny-host <address>', 'client IP address or CIDR range (default: all)'],
    ['--operation <name>', 'an operation, or several separated by commas'],
    ['--topic <name>', 'a topic; * matches all topics'],
    ['--group <name>', 'a group'],
    ['--transactional-id <id>', 'a transactional id'],
    ['--delegation-token <id>', 'a delegation token'],
    ['--user-principal <user>', 'a user whose delegation tokens the ACL covers'],
  ]
  for (const [flags, description] of repeated) command.option(flags, description, collectRepeated, [])
  return withClusterFlags(
    command
      .option('--cluster', 'the cluster itself')
      .option(
        '--resource-pattern-type <type>',
        'literal or prefixed; when selecting ACLs, also any, or match for all ACLs that apply to the ' +
          'resource',
      ),
  )
}

async function addRules(run: CommandRun<AclOptions>): Promise<void> {
  const { terminal, options } = run
  const acls = newRulesFrom(options)
  const errors = await withClient(run, client => createAcls(client, acls))
  const values = acls.map((acl, index) => {
    const error = errors[index]
    return { ...jsonOf(acl), error: error?.error ?? null, ...(error && { message: error.message }) }
  })
  await printResult(run, values, () =>
    tableLines(
      [...headings, 'STATUS'],
      acls.map((acl, index) => [...cellsOf(acl), errors[index] ? kafkaText(errors[index]) : 'OK']),
    ),
  )
  if (errors.some(error => error !== undefined)) terminal.exit(1)
}

async function listRules(run: CommandRun<AclOptions>): Promise<void> {
  await printRules(run, await withClient(run, client => findAcls(client, filtersFrom(run.options))))
}

async function removeRules(run: CommandRun<DeleteOptions>): Promise<void> {
  const { options } = run
  const filters = filtersFrom(options)
  if (selectsAll(filters) && !options.all)
    throw new UsageError('acl delete requires a filter option, or --all')
  await withClient(run, async client => {
    if (options.dry) return printRules(run, await findAcls(client, filters))
    if (options.yes) return printRules(run, await deleteAcls(client, filters))
    const shown = await findAcls(client, filters)
    if (shown.length === 0) return printRules(run, [])
    const question = shown.length === 1 ? 'Delete this ACL?' : `Delete these ${shown.length} ACLs?`
    if (!(await isConfirmed(run, tableLines(headings, inOrder(shown).map(cellsOf)), question))) return
    // Each rule is a filter for itself alone. So a rule stays that somebody has created in the meantime.
    await printRules(run, await deleteAcls(client, shown))
  })
}

async function printRules(run: CommandRun<AclOptions>, acls: readonly Acl[]): Promise<void> {
  const sorted = inOrder(acls)
  await printList(run, sorted.map(jsonOf), 'no matching ACLs', () =>
    tableLines(headings, sorted.map(cellsOf)),
  )
}

function inOrder(acls: readonly Acl[]): Acl[] {
  const keyOf = (acl: Acl) => cellsOf(acl).join('\0')
  return acls.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
}

const headings = ['PRINCIPAL', 'HOST', 'RESOURCE', 'NAME', 'PATTERN', 'OPERATION', 'PERMISSION']

function cellsOf(acl: Acl): string[] {
  return Object.values(jsonOf(acl))
}

function jsonOf({ principal, host, resourceType, resourceName, patternType, operation, permission }: Acl) {
  return {
    principal,
    host,
    resourceType: wordFor(ResourceType, resourceType),
    resourceName,
    patternType: wordFor(PatternType, patternType),
    operation: wordFor(AclOperation, operation),
    permission: wordFor(AclPermission, permission),
  }
}
