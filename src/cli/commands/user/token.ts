/** `loggerhead user token …`: creates, lists, renews and expires delegation tokens. */
import type { Command } from 'commander'
import { parseDuration } from '../../../base/quantities.ts'
import {
  createToken,
  type DescribedToken,
  expireToken,
  listTokens,
  renewToken,
} from '../../../client/admin/delegation-tokens.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { type ClusterFlags, type ClusterRun, clusterAction } from '../../connect/cluster-flags.ts'
import { InputError, UsageError } from '../../failure.ts'
import { printOutcomes } from '../../output/outcomes.ts'
import { printList, printResult } from '../../output/results.ts'
import { pairLines, tableLines, timeText } from '../../output/table.ts'
import { collectRepeated } from '../../repeated.ts'
import type { CommandRun, Terminal } from '../../terminal.ts'

interface CreateOptions extends ClusterFlags {
  owner?: string
  renewer: string[]
  maxLifetime?: string
}

const examples = `
Examples:
  loggerhead user token create --user alice --renewer scheduler
  loggerhead user token list --user alice
  loggerhead user token renew --user scheduler --for 12h -- ID
  loggerhead user token expire --user alice -- ID`

export function registerToken(user: Command, terminal: Terminal): void {
  const token = user
    .command('token')
    .description('create, list, renew and expire delegation tokens')
    .addHelpText('after', examples)
  clusterAction(
    terminal,
    token
      .command('create')
      .description('create a token, and print its id and HMAC (its password)')
      .option('--owner <user>', 'the user whose permissions the token has (default: the authenticated user)')
      .option(
        '--renewer <user>',
        'another user who may renew and expire it; may be repeated',
        collectRepeated,
        [],
      )
      .option('--max-lifetime <duration>', "maximum lifetime, such as 7d (default: the broker's)"),
    create,
  )
  clusterAction(terminal, token.command('list').description('list tokens, without their HMACs'), async run =>
    printTokens(run, await listTokens(run.client)),
  )
  clusterAction(
    terminal,
    token
      .command('renew')
      .description("extend a token's expiry time")
      .argument('<id>', 'the token id')
      .option(
        '--for <duration>',
        'renewal period, such as 12h (default and maximum: delegation.token.expiry.time.ms)',
      ),
    renew,
  )
  clusterAction(
    terminal,
    token.command('expire').description('expire a token immediately').argument('<id>', 'the token id'),
    expire,
  )
}

async function create(run: ClusterRun<CreateOptions>): Promise<void> {
  const { client, options } = run
  const nameOf = (user: string) => user.replace(/^User:/, '')
  const token = await createToken(client, {
    owner: options.owner && nameOf(options.owner),
    renewers: options.renewer.map(nameOf),
    maxLifetimeMs: durationFrom(options.maxLifetime, '--max-lifetime'),
  })
  const hmac = token.hmac.toString('base64')
  const cells = cellsOf(token)
  await printResult(run, { ...token, hmac }, () =>
    pairLines([...headings.map((heading, at) => [heading, cells[at]] as const), ['HMAC', hmac]]),
  )
}

async function renew(run: ClusterRun<{ for?: string }>, id: string): Promise<void> {
  const { client, options } = run
  const periodMs = durationFrom(options.for, '--for')
  await printTokens(run, [await renewToken(client, await requireToken(client, id), periodMs)])
}

async function expire(run: ClusterRun, id: string) {
  await expireToken(run.client, await requireToken(run.client, id))
  await printOutcomes(run, [{ name: id, error: undefined }], { kind: 'token', done: 'OK' })
}

/** Finds a token by its id, so that its secret never has to be on a command line. */
async function requireToken(client: KafkaClient, id: string): Promise<DescribedToken> {
  const token = (await listTokens(client)).find(({ tokenId }) => tokenId === id)
  if (token) return token
  throw new InputError(`there is no token ${id} visible to this user: see loggerhead user token list`)
}

function durationFrom(text: string | undefined, option: string): number | undefined {
  if (text === undefined) return undefined
  const ms = Math.round(parseDuration(text) ?? 0)
  if (!ms) throw new UsageError(`${option} ${text}: must be a duration such as 90s, 15m, 12h or 7d`)
  return ms
}

function printTokens(run: CommandRun<ClusterFlags>, tokens: readonly DescribedToken[]) {
  const values = tokens.map(({ hmac: _, ...token }) => token)
  return printList(run, values, 'there are no tokens', () => tableLines(headings, tokens.map(cellsOf)))
}

const headings = ['TOKEN', 'OWNER', 'RENEWERS', 'EXPIRES', 'MAX EXPIRY']

function cellsOf({ tokenId, owner, renewers, expiryTimestamp, maxTimestamp }: DescribedToken) {
  return [tokenId, owner, renewers.join(', '), timeText(expiryTimestamp), timeText(maxTimestamp)]
}
