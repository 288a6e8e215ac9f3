/**
 * A command that reads its command line as etcdctl does: a switch may have the value `true` or `false`, and
 * the options for the connection may be anywhere.
 */
import { Command, Option } from 'commander'
import { type ClusterFlags, withClusterFlags } from '../connect/cluster-flags.ts'
import { KV_STORE, withUrlOption } from '../connect/services.ts'
import type { Terminal } from '../terminal.ts'
import { KvSession, type KvSessionOptions } from './kv-session.ts'
import { formats } from './output.ts'

const securityOptions: readonly (readonly [flags: string, description: string])[] = [
  ['--cacert <file>', "etcdctl's alias for --tls-ca"],
  ['--cert <file>', "etcdctl's alias for --tls-cert"],
  ['--key <file>', "etcdctl's alias for --tls-key"],
  ['--password <password>', 'the password; visible to other users, so prefer the prompt or ETCDCTL_PASSWORD'],
  ['--auth-jwt-token <token>', 'authenticate with this token'],
]

/** The other options of etcdctl. Only those for discovery ask for something, and `KvSession` refuses them. */
const hiddenOptions = [
  '--insecure-skip-tls-verify',
  ...['--debug', '--insecure-transport', '--no-insecure-transport', '--insecure-discovery'],
  ...['--keepalive-time <duration>', '--keepalive-timeout <duration>'],
  ...['--max-request-bytes <number>', '--max-recv-bytes <number>'],
  ...['-d, --discovery-srv <domain>', '--discovery-srv-name <name>'],
]

export class EtcdctlCommand extends Command {
  /** Whether the command receives the separator `--` as an argument. */
  keepsSeparator = false

  constructor(name?: string) {
    super(name)
    withClusterFlags(withUrlOption(this, KV_STORE))
      .option('--dial-timeout <duration>', 'how long to wait for a connection (default: 2s)')
      .option('--command-timeout <duration>', 'how long to wait for a response (default: 5s)')
      .option('-w, --write-out <format>', `output format: ${formats.join(', ')} (default: simple)`)
      .option('--hex', 'print keys, values and ids in hexadecimal')
    for (const [flags, description] of securityOptions)
      this.addOption(new Option(flags, description).helpGroup('TLS and authentication:'))
    for (const flags of hiddenOptions) this.addOption(new Option(flags).hideHelp())
  }

  /** Returns a subcommand. The base class calls this, too. */
  override createCommand(name?: string): EtcdctlCommand {
    return new EtcdctlCommand(name)
  }

  /** Adds a command that has subcommands. */
  addGroup(name: string, description: string): EtcdctlCommand {
    return (this.command(name) as EtcdctlCommand).description(description)
  }

  /** Adds a command that does something. It checks its arguments itself, because etcdctl accepts more. */
  addVerb(name: string, usage: string, description: string): EtcdctlCommand {
    return this.addGroup(name, description).usage(`[options] ${usage}`.trimEnd()).argument('[arguments...]')
  }

  override parseOptions(args: string[]): ReturnType<Command['parseOptions']> {
    const separator = args.indexOf('--')
    const own = separator < 0 ? args : args.slice(0, separator)
    const rest = separator < 0 ? [] : args.slice(separator)
    if (this.keepsSeparator && separator >= 0) rest.unshift('--')
    return super.parseOptions([...own.flatMap(arg => this.#withoutValue(arg)), ...rest])
  }

  /** Returns `--prefix` for `--prefix=true`, and `--no-prefix` for `--prefix=false`, if it exists. */
  #withoutValue(arg: string): string[] {
    const [, name, value] = /^(--[\w-]+)=(true|false)$/.exec(arg) ?? []
    if (!this.options.some(({ long, required }) => long === name && !required)) return [arg]
    if (value === 'true') return [name!]
    const opposite = name!.replace('--', '--no-')
    return this.options.some(({ long }) => long === opposite) ? [opposite] : []
  }
}

/** Returns the options of a command and of its parents, which take those that they have too. */
export function optionsOf<Options extends ClusterFlags>(command: Command): Options {
  const property = command.opts<ClusterFlags>().property ?? []
  const above: ClusterFlags = command.parent ? optionsOf(command.parent) : {}
  return { ...command.opts<Options>(), ...above, property: [...(above.property ?? []), ...property] }
}

/** Returns the action of a command that runs with a connection. Errors end the command as in etcdctl. */
export function withSession<Options extends object>(
  terminal: Terminal,
  run: (session: KvSession, args: readonly string[], options: Options) => Promise<void>,
) {
  return async (args: readonly string[], _: object, command: Command): Promise<void> => {
    const options = optionsOf<Options & KvSessionOptions>(command)
    await KvSession.run(terminal, options, session => run(session, args, options))
  }
}
