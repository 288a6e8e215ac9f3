/** `loggerhead subscription …`: manages the subscriptions with which the event bus pushes events to URLs. */

import { type Command, Option } from 'commander'
import * as v from 'valibot'
import { urlPath } from '../../base/http/url-path.ts'
import { attemptSchema, type SubscriptionView, subscriptionSchema } from '../../services/bus/push/schemas.ts'
import { isConfirmed } from '../confirm.ts'
import { type ApiClient, ApiResponseError, withApi } from '../connect/api-client.ts'
import { type ClusterFlags, withApiOptions } from '../connect/cluster-flags.ts'
import { EVENT_BUS } from '../connect/services.ts'
import { InputError, UsageError } from '../failure.ts'
import { printList, printResult } from '../output/results.ts'
import { recordsText } from '../output/table.ts'
import type { CommandRun, Terminal } from '../terminal.ts'
import {
  type RangeOptions,
  type SpecOptions,
  specOf,
  subscriptionRangeOf,
  withRangeOptions,
  withSpecOptions,
} from './subscription/options.ts'
import { attemptLines, isDelivered, subscriptionLines, subscriptionTable } from './subscription/views.ts'

/** One run of a command on a subscription. */
interface Run<Options = unknown> extends CommandRun<ClusterFlags & Options> {
  readonly name: string
  /** Sends a request to the subscription, or to a path below it, and returns the subscription. */
  send(method: string, below?: string, body?: object): Promise<SubscriptionView>
  /** Like `send`, for a response of another shape. */
  read: ApiClient['read']
  print(result: unknown, ...lines: string[]): Promise<void>
}

const examples = `
Subscriptions require the event bus: start the broker with --dev or with loggerhead.events.listeners.

Examples:
  loggerhead subscription create billing --topic orders --sink https://billing.example/hook
  loggerhead subscription create large --topic orders --sink https://a.example --filter '{"cel":"data.total > 99"}'
  loggerhead subscription describe billing          show its backlog, and what it is waiting for
  loggerhead subscription replay billing --from -2h
  loggerhead subscription redrive billing           resend the dead letters`

export function register(program: Command, terminal: Terminal): void {
  const parent = program
    .command('subscription')
    .description('push events from topics to webhooks, with retries and dead letters')
    .addHelpText('after', examples)
  const add = <Options>(
    verb: string,
    description: string,
    act: (run: Run<Options>) => Promise<void>,
    withOptions = (command: Command) => command,
  ) => {
    const command = parent
      .command(verb)
      .description(description)
      .argument('<subscription>', 'the subscription name')
    withApiOptions(withOptions(command), EVENT_BUS).action(
      async (name: string, options: Run<Options>['options']) => {
        if (name === '') throw new UsageError('the name of a subscription must not be empty')
        const print: Run['print'] = (result, ...lines) =>
          printResult({ terminal, options }, result, () => lines)
        await withApi(EVENT_BUS, { terminal, options }, bus => {
          const read: Run['read'] = (shape, method, below, body) =>
            bus.read(shape, method, urlPath`/subscriptions/${name}/${below}`, body)
          const send: Run['send'] = (method, below = '', body) =>
            read(subscriptionSchema, method, below, body)
          return act({ name, options, terminal, send, read, print })
        })
      },
    )
  }
  add('create', 'create a subscription, and print its signing secret', create, command =>
    withSpecOptions(command).option('--replace', 'if it exists, replace its options and keep its position'),
  )
  withApiOptions(
    parent.command('list').description('list the subscriptions with their backlogs'),
    EVENT_BUS,
  ).action((options: ClusterFlags) =>
    withApi(EVENT_BUS, { terminal, options }, bus => list(bus, terminal, options)),
  )
  add('describe', "show a subscription's options and state, and what it is waiting for", describe)
  add('attempts', "show recent delivery attempts and the sink's responses", showAttempts)
  add('test', 'send a test event; exit with 1 unless the sink accepts it', test)
  add('pause', 'pause delivery; events remain in their topics', control('pause', 'is paused'))
  add('resume', 'resume delivery', control('resume', 'has resumed'))
  add('retry', 'run all pending retries now', control('retry', 'is retrying now'))
  add('replay', 'resend a range of events', startJob('replay'), withJobOptions)
  add('redrive', "resend a subscription's dead letters", startJob('redrive'), withJobOptions)
  add('rotate', 'rotate the signing secret; the old one also signs for one more day', rotate)
  add('delete', 'delete a subscription and its pending retries; asks for confirmation', remove, command =>
    command.option('--yes', 'skip the confirmation prompt'),
  )
}

function withJobOptions(command: Command): Command {
  const cancel = new Option('--cancel', 'cancel the running replay or redrive')
  return withRangeOptions(command).addOption(cancel.conflicts(['from', 'to', 'topic', 'partition']))
}

async function create(run: Run<SpecOptions & { replace?: boolean }>): Promise<void> {
  const { name, options, terminal, send, print } = run
  const spec = specOf(options)
  if (!options.replace && (await send('GET').catch(unlessMissing)))
    throw new InputError(`the subscription ${name} already exists: use --replace to replace its options`)
  const created = await send('PUT', '', spec)
  if (created.secret === undefined) return print(created, `subscription ${name} was replaced`)
  terminal.note(
    `subscription ${name} was created. Its sink verifies signatures with this secret, which is shown only ` +
      'once:',
  )
  await print(created, created.secret)
}

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof ApiResponseError) || error.status !== 404) throw error
}

export async function listSubscriptions(bus: ApiClient): Promise<SubscriptionView[]> {
  const shape = v.object({ subscriptions: v.array(subscriptionSchema) })
  return (await bus.read(shape, 'GET', '/subscriptions')).subscriptions
}

async function list(bus: ApiClient, terminal: Terminal, options: ClusterFlags): Promise<void> {
  const subscriptions = await listSubscriptions(bus)
  await printList({ terminal, options }, subscriptions, 'there are no subscriptions', () =>
    subscriptionTable(subscriptions),
  )
}

async function describe({ send, print }: Run): Promise<void> {
  const subscription = await send('GET')
  await print(subscription, ...subscriptionLines(subscription))
}

async function showAttempts({ read, print }: Run): Promise<void> {
  const { attempts } = await read(v.object({ attempts: v.array(attemptSchema) }), 'GET', 'attempts')
  await print(attempts, ...attemptLines(attempts))
}

async function test({ terminal, read, print }: Run): Promise<void> {
  const attempt = await read(attemptSchema, 'POST', 'test')
  await print(attempt, ...attemptLines([attempt], { isTest: true }))
  if (!isDelivered(attempt)) terminal.exit(1)
}

function control(action: string, done: string) {
  return async ({ name, send, print }: Run) =>
    print(await send('POST', action), `subscription ${name} ${done}`)
}

function startJob(kind: 'replay' | 'redrive') {
  return async ({ name, options, send, print }: Run<RangeOptions & { cancel?: boolean }>) => {
    if (options.cancel)
      return print(await send('DELETE', 'job'), `subscription ${name} has stopped its replay or redrive`)
    // A forgotten option must not send a whole topic to the sink.
    if (kind === 'replay' && options.from === undefined)
      throw new UsageError('specify where the replay starts with --from: a time, an offset, or earliest')
    const started = await send('POST', kind, subscriptionRangeOf(options))
    const total = recordsText(started.status.job?.total ?? 0)
    await print(
      started,
      `subscription ${name} has started a ${kind} of ${total}; describe shows its progress`,
    )
  }
}

async function rotate({ terminal, read, print }: Run): Promise<void> {
  const rotated = await read(v.object({ secret: v.string() }), 'POST', 'secret')
  terminal.note(
    'requests are also signed with the old secret for one more day. The new one is shown only once:',
  )
  await print(rotated, rotated.secret)
}

async function remove({ name, options, terminal, send, read, print }: Run<{ yes?: boolean }>): Promise<void> {
  if (!options.yes) {
    const { backlog, retries } = (await send('GET')).status
    const loss = `${name} has yet to deliver ${recordsText(backlog + retries)}, and its secret cannot be restored`
    if (!(await isConfirmed({ terminal, options }, [loss], 'Delete the subscription?'))) return
  }
  await read(v.unknown(), 'DELETE', '')
  await print({ name }, `subscription ${name} was deleted`)
}
