/** `loggerhead user …`: creates, lists and deletes users who log in with a password, and revokes any user. */
import type { Command } from 'commander'
import { NodeRandom } from '../../base/node/node-random.ts'
import { deleteUsers, listUsers, mechanismName, revokeUsers, setPassword } from '../../client/admin/users.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { type ClusterFlags, type ClusterRun, clusterAction } from '../connect/cluster-flags.ts'
import { readNewPassword } from '../connect/passwords.ts'
import { UsageError } from '../failure.ts'
import { printOutcomes } from '../output/outcomes.ts'
import { printList } from '../output/results.ts'
import { tableLines } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'
import { registerToken } from './user/token.ts'

interface CreateOptions extends ClusterFlags {
  replace?: boolean
}

const examples = `
Examples:
  loggerhead user create alice
  loggerhead user create alice --replace < password.txt
  loggerhead user list
  loggerhead user delete alice
  loggerhead user revoke CN=bob,O=Example`

export function register(program: Command, terminal: Terminal): void {
  const user = program
    .command('user')
    .description('manage users, their passwords and delegation tokens')
    .addHelpText('after', examples)
  clusterAction(
    terminal,
    user
      .command('create')
      .description('create a user; prompts for the password, or reads it from standard input')
      .argument('<name>', 'the user name')
      .option('--replace', 'set a new password if the user exists'),
    createUser,
  )
  clusterAction(terminal, user.command('list').description('list users'), showUsers)
  clusterAction(
    terminal,
    user
      .command('delete')
      .description('delete users and close their connections')
      .argument('<names...>', 'user names'),
    deleteNamedUsers,
  )
  clusterAction(
    terminal,
    user
      .command('revoke')
      .description('revoke the sessions, tokens, access keys and subscriptions of any kind of user')
      .argument('<names...>', 'user names, as they appear in ACLs'),
    revokeNamedUsers,
  )
  registerToken(user, terminal)
}

async function createUser(run: ClusterRun<CreateOptions>, name: string): Promise<void> {
  const { client, terminal, options } = run
  const isKnown = (await listUsers(client)).some(user => user.name === name)
  if (isKnown && !options.replace)
    throw new UsageError(`the user ${name} already exists: use --replace to set a new password`)
  const password = await readNewPassword(terminal, name)
  if (password === '')
    throw new UsageError(
      'the password must not be empty: enter it at the prompt, or write it to standard input',
    )
  const error = await setPassword(client, name, password, new NodeRandom())
  await printOutcomes(run, [{ name, error }], { kind: 'user', done: 'OK' })
}

async function showUsers(run: ClusterRun): Promise<void> {
  const users = (await listUsers(run.client)).toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const rows = users.map(({ name, mechanisms }) => ({
    user: name,
    mechanisms: mechanisms.map(mechanismName),
  }))
  await printList(run, rows, 'there are no users', () =>
    tableLines(
      ['USER', 'MECHANISMS'],
      rows.map(({ user, mechanisms }) => [user, mechanisms.join(', ')]),
    ),
  )
}

async function deleteNamedUsers(run: ClusterRun, names: readonly string[]): Promise<void> {
  const users = new Map((await listUsers(run.client)).map(user => [user.name, user]))
  const distinct = [...new Set(names)]
  const errors = await deleteUsers(
    run.client,
    distinct.flatMap(name => users.get(name) ?? []),
  )
  const unknown = new KafkaError(
    'RESOURCE_NOT_FOUND',
    'there is no such user: for a JAAS, OAuth or certificate user, use `user revoke`',
  )
  const outcomes = distinct.map(name => ({ name, error: users.has(name) ? errors.get(name) : unknown }))
  await printOutcomes(run, outcomes, { kind: 'user', done: 'OK' })
}

async function revokeNamedUsers(run: ClusterRun, names: readonly string[]): Promise<void> {
  const distinct = [...new Set(names.map(principal => principal.replace(/^User:/, '')))]
  const errors = await revokeUsers(run.client, distinct)
  const outcomes = distinct.map(name => ({ name, error: errors.get(name) }))
  await printOutcomes(run, outcomes, { kind: 'user', done: 'OK' })
}
