/** `loggerhead kv watch` */
import { ProgramError, runProgram } from '../../../base/node/foreground-process.ts'
import { EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { fromLatin1, goQuote } from '../../kv/go-text.ts'
import { etcdctlPrefixRange } from '../../kv/key-range.ts'
import { badArguments, ExitCode, KvFailure, reasonOf } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import { integerOption } from '../../kv/operations.ts'
import { type DecodedWatchResponse, ResumingWatch, type WatchCreate } from '../../kv/resuming-watch.ts'
import { splitArguments } from '../../kv/transaction-input.ts'
import { eventName, watchView } from '../../kv/watch-view.ts'
import type { Terminal } from '../../terminal.ts'
import { linesOf } from '../../terminal.ts'

interface WatchOptions {
  interactive?: boolean
  prefix?: boolean
  rev?: string
  prevKv?: boolean
  progressNotify?: boolean
}

/** The keys to watch, and the program to run for each change. */
interface Wish {
  readonly create: WatchCreate
  readonly program: readonly string[]
}

const example = `
The program after -- runs for each change. It receives the environment variables ETCD_WATCH_REVISION,
ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE. You can also set the watched range with
ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END.

  loggerhead kv watch --prefix config/ -- ./reload.sh`

export function addWatchCommand(kv: EtcdctlCommand, terminal: Terminal): void {
  withWatchOptions(kv).addHelpText('after', example).action(withSession(terminal, watch))
}

function withWatchOptions(parent: EtcdctlCommand): EtcdctlCommand {
  const command = parent.addVerb(
    'watch',
    '[key] [range_end] [-- program arguments]',
    'watch keys for changes',
  )
  command.keepsSeparator = true
  return command
    .option('-i, --interactive', 'read lines such as "watch key --prefix" from standard input')
    .option('--prefix', 'all keys with this prefix')
    .option('--rev <revision>', 'start at this revision')
    .option('--prev-kv', 'also print the previous value')
    .option('--progress-notify', 'periodically print the revision when there are no changes')
}

async function watch(session: KvSession, args: readonly string[], options: WatchOptions): Promise<void> {
  session.terminal.endWithReader()
  if (options.interactive) return await watchInteractively(session)
  await follow(session, wishOf(session, args, options, 'utf8'))
  throw new KvFailure('watch is canceled by the server', ExitCode.INTERRUPTED)
}

function wishOf(
  { terminal: { env } }: KvSession,
  args: readonly string[],
  options: WatchOptions,
  encoding: BufferEncoding,
): Wish {
  const separator = args.indexOf('--')
  const named = separator < 0 ? args : args.slice(0, separator)
  const program = separator < 0 ? [] : args.slice(separator + 1)
  const { ETCDCTL_WATCH_KEY: envKey = '', ETCDCTL_WATCH_RANGE_END: envEnd = '' } = env
  if (envKey === '' && envEnd !== '') {
    throw badArguments(`ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${goQuote(envEnd)}`)
  }
  if (envKey !== '' && named.length > 0)
    throw badArguments('bad number of arguments (found conflicting environment key)')
  if (separator >= 0 && program.length === 0)
    throw badArguments('bad number of arguments (found separator --, but no commands)')
  const fromEnv = [envKey, envEnd].filter(text => text !== '').map(text => Buffer.from(text))
  const [key, end] = envKey === '' ? named.map(text => Buffer.from(text, encoding)) : fromEnv
  if (key === undefined) throw badArguments('bad number of arguments')
  if (options.prefix && end !== undefined)
    throw badArguments('`range_end` and `--prefix` are mutually exclusive')
  const create = {
    ...(options.prefix ? etcdctlPrefixRange(key) : { key, rangeEnd: end }),
    startRevision: integerOption('rev', options.rev),
    prevKv: options.prevKv,
    progressNotify: options.progressNotify,
  }
  return { create, program }
}

/** Prints changes until the server cancels the watch. */
async function follow(session: KvSession, { create, program }: Wish, watches: ResumingWatch[] = []) {
  const watch = new ResumingWatch(session, create, true)
  watches.push(watch)
  for await (const answer of watch.answers()) await show(session, answer, program)
}

/** Reads lines that begin watches, or ask all of them for progress. Ends with the input. */
async function watchInteractively(session: KvSession): Promise<void> {
  const { terminal } = session
  const watches: ResumingWatch[] = []
  const failed = Promise.withResolvers<never>()
  const obey = async () => {
    for await (const line of linesOf(terminal.input)) {
      const [verb, ...args] = splitArguments(line)
      if (verb === 'progress') for (const watch of watches) watch.askForProgress()
      else if (verb === 'watch') {
        const wish = await parseLine(session, args)
        follow(session, wish, watches).catch(failed.reject)
      } else {
        terminal.writeError(`Invalid command ${fromLatin1(line)} (only support watch)`)
      }
    }
  }
  try {
    await Promise.race([obey(), failed.promise])
  } finally {
    terminal.closeInput()
  }
  throw new KvFailure('error reading watch request line: EOF', ExitCode.INVALID_INPUT)
}

async function parseLine(session: KvSession, line: readonly string[]): Promise<Wish> {
  let wish: Wish | undefined
  const program = new EtcdctlCommand().exitOverride().configureOutput({ writeErr() {}, writeOut() {} })
  withWatchOptions(program as EtcdctlCommand).action((args, options) => {
    wish = wishOf(session, args, options, 'latin1')
  })
  try {
    await program.parseAsync(['watch', ...line], { from: 'user' })
  } catch (error) {
    throw error instanceof KvFailure ? error : badArguments(reasonOf(error))
  }
  return wish!
}

async function show(
  session: KvSession,
  answer: DecodedWatchResponse,
  program: readonly string[],
): Promise<void> {
  const revision = answer.header?.revision ?? 0
  if (answer.canceled) {
    const reason =
      answer.compactRevision > 0
        ? 'etcdserver: mvcc: required revision has been compacted'
        : answer.cancelReason
    session.terminal.writeError(`watch was canceled (${reason})`)
  } else if (answer.events.length === 0) await session.printLines([`progress notify: ${revision}`])
  await session.print(watchView(answer, session))
  if (program.length === 0) return
  for (const { type, kv } of answer.events) {
    const env = {
      ETCD_WATCH_REVISION: String(revision),
      ETCD_WATCH_EVENT_TYPE: goQuote(eventName(type)),
      ETCD_WATCH_KEY: goQuote(kv?.key ?? ''),
      ETCD_WATCH_VALUE: goQuote(kv?.value ?? ''),
    }
    try {
      await runProgram(program, env)
    } catch (error) {
      if (!(error instanceof ProgramError)) throw error
      throw new KvFailure(`command [${program.map(goQuote).join(' ')}] error (${error.message})`)
    }
  }
}
