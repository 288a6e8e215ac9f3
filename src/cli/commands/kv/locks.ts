/** `loggerhead kv lock|elect` */
import { ProgramError, runProgram } from '../../../base/node/foreground-process.ts'
import { procedures } from '../../kv/etcd-client.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { rangeView } from '../../kv/key-value-views.ts'
import { badArguments, ExitCode, KvFailure } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import { type EtcdMutex, observeElection, takeMutex } from '../../kv/mutex.ts'
import { integerOption } from '../../kv/operations.ts'
import type { Terminal } from '../../terminal.ts'

const lockExample = `
The program runs while the lock is held, with the environment variables ETCD_LOCK_KEY and ETCD_LOCK_REV.
The command exits with the program's exit code. With --json, the program's output goes to standard error.
Without a program, the lock is held until the command is interrupted.

  loggerhead kv lock migration ./migrate.sh`

/** Time for which an election keeps the leadership of a process that has vanished. */
const ELECTION_TTL = 60

export function addLockCommands(kv: EtcdctlCommand, terminal: Terminal): void {
  kv.addVerb(
    'lock',
    '<name> [program arguments]',
    'acquire a lock, and optionally run a program while holding it',
  )
    .option('--ttl <seconds>', 'how long the lock outlives this process if it dies (default: 10)')
    .addHelpText('after', lockExample)
    .action(withSession(terminal, lock))
  kv.addVerb('elect', '<election> [proposal]', 'campaign in a leader election, or observe it')
    .option('-l, --listen', 'only observe, and print each new leader')
    .action(withSession(terminal, elect))
}

async function lock(
  session: KvSession,
  [name, ...program]: readonly string[],
  { ttl = '10' }: { ttl?: string },
): Promise<void> {
  if (name === undefined)
    throw badArguments('lock takes a lock name argument and an optional command to execute')
  const wanted = { name, value: '', ttl: integerOption('ttl', ttl) }
  await holdMutex(
    session,
    wanted,
    program.length === 0 ? undefined : mutex => runHolding(session, mutex, program),
  )
}

async function runHolding(
  session: KvSession,
  { key, revision }: EtcdMutex,
  program: readonly string[],
): Promise<void> {
  const env = { ETCD_LOCK_KEY: key.toString(), ETCD_LOCK_REV: String(revision) }
  try {
    await session.printLines([], { key: key.toString('base64'), revision })
    await runProgram(program, env, session.isJson ? 'stderr' : 'stdout')
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error
    throw new KvFailure(error.message, error.code ?? ExitCode.FAILED)
  }
}

async function elect(
  session: KvSession,
  args: readonly string[],
  { listen }: { listen?: boolean },
): Promise<void> {
  const [name, value] = args
  if (name === undefined || args.length > 2)
    throw badArguments('elect takes one election name argument and an optional proposal argument')
  if (value === undefined) {
    if (!listen) throw badArguments('no proposal argument but -l not set')
    session.terminal.endWithReader()
    for await (const answer of observeElection(session, name)) await session.print(rangeView(answer, session))
    throw new KvFailure('elect: observer lost')
  }
  if (listen) throw badArguments('proposal given but -l is set')
  await holdMutex(session, { name, value, ttl: ELECTION_TTL }, undefined)
}

/** Waits for a mutex, and holds it while `work` runs. Without `work`, it is held until Ctrl-C. */
async function holdMutex(
  session: KvSession,
  wanted: { name: string; value: string; ttl: number },
  work: ((mutex: EtcdMutex) => Promise<void>) | undefined,
): Promise<void> {
  const stop = Promise.withResolvers<never>()
  stop.promise.catch(() => {})
  const stopListening = session.terminal.onInterrupt(() => stop.reject(new Interruption('context canceled')))
  try {
    const mutex = await takeMutex(session, wanted, stop.promise)
    try {
      if (work) await work(mutex)
      else await showAndWait(session, mutex, stop.promise)
    } finally {
      await mutex.end()
    }
  } finally {
    stopListening()
  }
}

class Interruption extends KvFailure {}

/** Prints the key of a mutex. Resolves after Ctrl-C, and rejects if the mutex is lost. */
async function showAndWait(session: KvSession, mutex: EtcdMutex, stopped: Promise<never>): Promise<void> {
  await session.print(rangeView(await session.call(procedures.range, { key: mutex.key }), session))
  try {
    await Promise.race([stopped, mutex.lost])
  } catch (error) {
    if (!(error instanceof Interruption)) throw error
  }
}
