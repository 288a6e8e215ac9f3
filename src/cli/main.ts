/**
 * Runs the `loggerhead` command. Only the module of the given subcommand is loaded, so that each subcommand
 * starts fast. The help loads the modules of all subcommands.
 *
 * Exit codes: 0 success, 1 failure or damage found, 2 invalid command line or setting.
 */
import { Command, CommanderError, Help, type Option } from 'commander'
import { cancelLookups } from '../base/node/host-lookup.ts'
import { exitDespiteUnreadLog } from '../base/node/log-output.ts'
import { LOGGERHEAD_VERSION } from '../base/version.ts'
import type { Verbs } from './aliases/translate.ts'
import { cliFailureOf } from './failure.ts'
import { onBrokenPipe } from './output/broken-pipe.ts'
import { withOwnCommand } from './own-command.ts'
import { requireLocalPaths } from './path-arguments.ts'
import { processTerminal, type Terminal } from './terminal.ts'

/** The headings of the help. */
const headings = {
  broker: 'Run a broker:',
  records: 'Read and write:',
  cluster: 'Manage a cluster:',
  folders: 'Work with a data directory:',
  protocol: 'Inspect the Kafka protocol:',
  tool: 'Configure the CLI:',
} as const

interface Verb {
  /** The heading under which the help lists the command. */
  readonly group: keyof typeof headings
  /** Whether the command keeps running although it cannot write its output. */
  readonly isServer?: boolean
  load(): Promise<{ register(program: Command, terminal: Terminal, verbs: Verbs): void }>
}

/** All commands, in the order of the help. */
const verbs: Record<string, Verb> = {
  start: { group: 'broker', isServer: true, load: () => import('./commands/start.ts') },
  run: { group: 'broker', load: () => import('./commands/run.ts') },
  demo: { group: 'broker', isServer: true, load: () => import('./commands/demo.ts') },
  status: { group: 'broker', load: () => import('./commands/status.ts') },
  stop: { group: 'broker', load: () => import('./commands/stop.ts') },
  etcd: { group: 'broker', isServer: true, load: () => import('./commands/etcd.ts') },
  topic: { group: 'records', load: () => import('./commands/topic.ts') },
  produce: { group: 'records', load: () => import('./commands/produce.ts') },
  consume: { group: 'records', load: () => import('./commands/consume.ts') },
  group: { group: 'records', load: () => import('./commands/group.ts') },
  subscription: { group: 'records', load: () => import('./commands/subscription.ts') },
  schema: { group: 'records', load: () => import('./commands/schema.ts') },
  kv: { group: 'records', load: () => import('./commands/kv.ts') },
  s3: { group: 'records', load: () => import('./commands/s3.ts') },
  volume: { group: 'records', load: () => import('./commands/volume.ts') },
  files: { group: 'records', load: () => import('./commands/files.ts') },
  apply: { group: 'cluster', load: () => import('./commands/apply.ts') },
  cluster: { group: 'cluster', load: () => import('./commands/cluster.ts') },
  remote: { group: 'cluster', load: () => import('./commands/remote.ts') },
  transaction: { group: 'cluster', load: () => import('./commands/transaction.ts') },
  config: { group: 'cluster', load: () => import('./commands/config.ts') },
  quota: { group: 'cluster', load: () => import('./commands/quota.ts') },
  user: { group: 'cluster', load: () => import('./commands/user.ts') },
  acl: { group: 'cluster', load: () => import('./commands/acl.ts') },
  certificate: { group: 'cluster', load: () => import('./commands/certificate.ts') },
  backup: { group: 'folders', load: () => import('./commands/backup.ts') },
  restore: { group: 'folders', load: () => import('./commands/restore.ts') },
  check: { group: 'folders', load: () => import('./commands/check.ts') },
  repair: { group: 'folders', load: () => import('./commands/repair.ts') },
  import: { group: 'folders', load: () => import('./commands/import.ts') },
  dump: { group: 'folders', load: () => import('./commands/dump.ts') },
  decode: { group: 'protocol', load: () => import('./commands/decode.ts') },
  encode: { group: 'protocol', load: () => import('./commands/encode.ts') },
  profile: { group: 'tool', load: () => import('./commands/profile.ts') },
  completion: { group: 'tool', load: () => import('./commands/completion.ts') },
}

const examples = `
Examples:
  loggerhead start                                  run a broker on localhost:9092 with its data in ./data
  loggerhead start --dev --port 0 --data /tmp/lab   for tests: any free port, no fsync
  loggerhead start --config server.properties --set log.retention.hours=24
  loggerhead demo                                   try out the console: three brokers with example traffic
  loggerhead run -- npm test                        run a command with a temporary broker
  loggerhead topic create greetings --partitions 3
  echo hello | loggerhead produce greetings
  loggerhead consume greetings --offset start
  loggerhead group describe readers                 show the group's members, offsets and lag
  loggerhead schema create orders-value order.avsc  register a schema for the values of a topic
  loggerhead apply cluster.yaml                     create the topics, users and ACLs in a file
  loggerhead config                                 show the settings that differ from the defaults
  loggerhead kv put greeting hello                  write to the key-value store, as etcdctl does
  loggerhead dump data/greetings-0/00000000000000000000.log
  loggerhead backup /backups/monday --data data     back up a running broker
  loggerhead restore /backups/monday --data data    restore a broker, a cluster or a topic
  loggerhead check data                             check a data directory for corruption
  loggerhead import /var/lib/kafka/data             import the data of a stopped Apache Kafka broker
  loggerhead decode HeartbeatResponse 1 00000000001b

For help with a command: loggerhead help start`

/** Runs one command line. Sets the exit code of the process and never throws. */
export async function run(args: readonly string[], terminal?: Terminal): Promise<void> {
  if (!terminal) {
    onBrokenPipe(process.stdout, verbs[args[0]!]?.isServer ? 'go on' : 'finish')
    onBrokenPipe(process.stderr, 'go on')
  }
  const shown = terminal ?? processTerminal()
  const program = newProgram(shown, versionLine(args.includes('--json')))
  let words = args
  // If only timers that do not keep a process alive are left, Node ends it as if the command had succeeded.
  const endEarly = () => {
    shown.note('the command exited before it had finished. This is a bug; please report it')
    shown.exit(1)
  }
  if (!terminal) process.once('beforeExit', endEarly)
  try {
    // Kafka's tools have a syntax of their own, and run our commands.
    if (args[0] === 'kafka-tool')
      await (await import('./kafka-tools/kafka-tools.ts')).runKafkaTool(args.slice(1), shown, run)
    else {
      words = await prepare(program, args, shown)
      await program.parseAsync(words, { from: 'user' })
    }
  } catch (error) {
    const { lines, exitCode } =
      error instanceof CommanderError ? usageError(error, namedCommand(program, words)) : cliFailureOf(error)
    for (const line of lines) shown.note(withOwnCommand(line, shown.command))
    shown.exit(exitCode)
  }
  process.off('beforeExit', endEarly)
  // A name server that does not answer would keep the process alive for many seconds.
  if (!terminal) cancelLookups()
  if (!terminal && verbs[args[0]!]?.isServer) exitDespiteUnreadLog()
}

/** Returns the program with all its commands, from which `npm run docs` generates their reference. */
export async function completeProgram(): Promise<Command> {
  const terminal = processTerminal()
  const program = newProgram(terminal, versionLine(false))
  await lazyVerbs(program, terminal).loadAll()
  return program
}

function newProgram(terminal: Terminal, version: string): Command {
  return new Command('loggerhead')
    .description('A Kafka broker for people who build on Node, and a command line for any Kafka cluster.')
    .version(version, '-V, --version', 'print the version')
    .addHelpText('after', examples)
    .showSuggestionAfterError(true)
    .configureHelp({ optionDescription, subcommandTerm })
    .configureOutput({ outputError: () => {}, writeOut: text => void terminal.write(text) })
    .hook('preAction', (_, command) => requireLocalPaths(command))
    .exitOverride()
}

/** Adds the commands that a line needs to the program. Returns the line without the habits of other tools. */
async function prepare(
  program: Command,
  args: readonly string[],
  terminal: Terminal,
): Promise<readonly string[]> {
  const lazy = lazyVerbs(program, terminal)
  let words = args
  // The start of a broker is measured in milliseconds, so it does not load the table.
  if (args[0] !== 'start') {
    const { translateAliases } = await import('./aliases/translate.ts')
    const { path, rest } = await translateAliases(args, lazy)
    // The command `help` of commander knows only one level.
    const asked = args[0] === 'help' ? (await translateAliases(args.slice(1), lazy)).path : []
    words = asked.length > 1 ? [...asked, '--help'] : [...path, ...rest]
  }
  const [first = ''] = words
  // The help and the suggestions for a mistyped name need all commands.
  if (!['--version', '-V'].includes(first) && !(await lazy.find(first))) await lazy.loadAll()
  program.commandsGroup(headings.tool).helpCommand('help [command]', 'show help for a command')
  if (args.length === 0) program.action(() => program.outputHelp())
  return words
}

function lazyVerbs(program: Command, terminal: Terminal): Verbs {
  const added = (name: string) => program.commands.find(one => one.name() === name)
  const lazy: Verbs = {
    async find(name) {
      if (added(name) || !Object.hasOwn(verbs, name)) return added(name)
      const { group, load } = verbs[name]!
      const { register } = await load()
      register(program.commandsGroup(headings[group]), terminal, lazy)
      return added(name)
    },
    async loadAll() {
      for (const name of Object.keys(verbs)) await lazy.find(name)
    },
  }
  return lazy
}

/**
 * Returns the description of an option as the library commander generates it, with two changes: an empty list
 * is not shown as the default, and a default text has no quotes.
 */
function optionDescription(option: Option): string {
  return new Help()
    .optionDescription(option)
    .replace(' (default: [])', '')
    .replace(/(?<=\(default: )".*"(?=\)$)/, text => JSON.parse(text))
}

/** Lists the commands of the first help by their names alone, which leaves room for their descriptions. */
function subcommandTerm(command: Command): string {
  return command.parent?.parent ? new Help().subcommandTerm(command) : command.name()
}

/** Returns the command that the arguments name, such as `loggerhead config get`. */
function namedCommand(program: Command, args: readonly string[]): string {
  const words = ['loggerhead']
  let command: Command | undefined = program
  for (const word of args) {
    command = command?.commands.find(one => one.name() === word)
    if (!command) break
    words.push(word)
  }
  return words.join(' ')
}

function usageError(error: CommanderError, command: string): { lines: string[]; exitCode: number } {
  if (error.exitCode === 0) return { lines: [], exitCode: 0 }
  // The line lacks a verb, and the help has been printed.
  if (error.code === 'commander.help') return { lines: [], exitCode: 2 }
  return {
    lines: [`${error.message.replace(/^error: |\.$/g, '')}; see ${command} --help`.replace('\n', ' ')],
    exitCode: 2,
  }
}

function versionLine(asJson: boolean): string {
  const [version, node] = [LOGGERHEAD_VERSION, process.versions.node]
  return asJson ? JSON.stringify({ version, node }) : `loggerhead ${version} (Node ${node})`
}
