/**
 * The options of every command that talks to a cluster, and the client that is created from them.
 *
 * `profiles/chosen-profile` and `client-settings` decide which cluster that is. If nothing names one, it is
 * `localhost:9092`.
 */
import { type Command, Option } from 'commander'
import type { Address } from '../../base/network.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeNetwork } from '../../base/node/node-network.ts'
import { NodeRandom } from '../../base/node/node-random.ts'
import { parseAddress } from '../../client/address.ts'
import { type ClientOptions, KafkaClient } from '../../client/kafka-client.ts'
import { UsageError } from '../failure.ts'
import { parseCount } from '../numbers.ts'
import { settingsFor } from '../profiles/chosen-profile.ts'
import { collectRepeated } from '../repeated.ts'
import type { CommandRun, Terminal } from '../terminal.ts'
import { loginFrom } from './client-login.ts'
import type { ClientSetting, ClientSettings, ConnectFlags } from './client-settings.ts'
import { tlsFrom } from './client-tls.ts'
import type { Prompt } from './passwords.ts'
import { type CliService, withUrlOption } from './services.ts'

/** The values of the cluster options, as typed. */
export interface ClusterFlags extends ConnectFlags {
  timeout?: string
  json?: boolean
  /** The name with which the command introduces itself. No option sets it. */
  clientId?: string
  /** See `ClientOptions`. No option sets it. */
  includeOwnApis?: boolean
}

/** The part of a terminal that a connection needs. */
export type ConnectTerminal = Pick<Terminal, 'env' | 'note' | 'askSecret'>

/** The part of a command's run that a connection needs. */
export interface ConnectRun {
  readonly terminal: ConnectTerminal
  readonly options: ClusterFlags
}

const BROKERS = 'localhost:9092'

const securityOptions: readonly (readonly [flags: string, description: string])[] = [
  ['--user <name>', 'authenticate as this user; prompts for the password unless LOGGERHEAD_PASSWORD is set'],
  ['--tls', "use TLS, and trust the operating system's CAs"],
  ['--tls-ca <file>', 'use TLS, and trust the CAs in this file'],
  ['--tls-fingerprint <sha256>', 'use TLS, and trust the CA with this fingerprint'],
  ['--tls-cert <file>', 'client certificate to present to the broker'],
  ['--tls-key <file>', 'private key of the client certificate, if it is in a separate file'],
  ['--command-config <file>', "read a client.properties file, as used by Kafka's tools"],
]

export function withClusterFlags(command: Command): Command {
  command
    .option(
      '-b, --brokers <list>',
      `host:port, separated by commas (default: LOGGERHEAD_BROKERS or ${BROKERS})`,
    )
    .option('--profile <profile>', 'use the address and credentials of this profile')
    .option('--timeout <seconds>', 'how long to wait for responses (default: 10), and for a broker to start')
    .option('--json', 'print JSON')
  return withSecurityOptions(command)
}

export function withSecurityOptions(command: Command): Command {
  const property = new Option(
    '-X, --property <name=value>',
    'a client property, as in --command-config; may be repeated',
  )
  const options = securityOptions.map(([flags, description]) => new Option(flags, description))
  for (const option of [...options, property.argParser(collectRepeated).default([])])
    command.addOption(option.helpGroup('TLS and authentication:'))
  return command
}

/** Creates a client and calls `use` with it. Closes the client after `use` has finished or failed. */
export async function withClient<T>(
  { terminal, options }: ConnectRun,
  use: (client: KafkaClient) => Promise<T>,
): Promise<T> {
  return (await clientProvider(options, terminal))(use)
}

/** Returns a function that works as `withClient`. However often it is called, the user is asked only once. */
export async function clientProvider(
  options: ClusterFlags,
  terminal: ConnectTerminal,
  patience = timeoutOptionsOf(options),
) {
  const clientOptions = {
    ...(await clientOptionsFrom(await settingsFor(options, terminal), terminal, patience)),
    ...(options.clientId !== undefined && { clientId: options.clientId }),
    includeOwnApis: options.includeOwnApis,
  }
  return async <T>(use: (client: KafkaClient) => Promise<T>): Promise<T> => {
    const client = new KafkaClient(clientOptions)
    try {
      return await use(client)
    } finally {
      await client.close()
    }
  }
}

/** Returns what a client of the brokers needs. It may ask for passwords. */
export async function clientOptionsFrom(
  settings: ClientSettings,
  prompt: Prompt,
  patience: ReturnType<typeof timeoutOptionsOf>,
  { logsIn = true } = {},
): Promise<ClientOptions> {
  const [world, bootstrap] = [clientWorld(), brokersIn(settings)]
  return {
    bootstrap,
    world,
    ...patience,
    tls: await tlsFrom(settings, prompt, { addresses: bootstrap, ...patience }),
    login: logsIn ? await loginFrom(settings, world.clock, prompt) : undefined,
  }
}

export function brokersIn(settings: ClientSettings): Address[] {
  return addressesIn(settings.get('bootstrap.servers') ?? { text: BROKERS, origin: '' })
}

export function clientWorld(): ClientOptions['world'] {
  return { clock: new NodeClock({ keepsAlive: true }), network: new NodeNetwork(), random: new NodeRandom() }
}

export function timeoutOptionsOf({ timeout }: ClusterFlags): { timeoutMs: number; waitsForStart: boolean } {
  return { timeoutMs: parseCount(timeout ?? '10', '--timeout') * 1000, waitsForStart: timeout !== undefined }
}

/** One run of a command, with the client for its cluster. */
export type ClusterRun<Options = unknown> = CommandRun<ClusterFlags & Options> & {
  readonly client: KafkaClient
}

/** Adds the cluster options to a command. When it runs, `act` gets a client, and the command's arguments. */
export function clusterAction<Args extends unknown[], Options>(
  terminal: Terminal,
  command: Command,
  act: (run: ClusterRun<Options>, ...args: Args) => Promise<void>,
  clientId?: string,
): void {
  withClusterFlags(command).action(() => {
    const run = {
      terminal,
      options: { ...command.opts<ClusterFlags & Options>(), ...(clientId && { clientId }) },
    }
    return withClient(run, client => act({ ...run, client }, ...(command.processedArgs as Args)))
  })
}

/** Parses the setting `bootstrap.servers`. */
export function addressesIn({ text, origin }: ClientSetting): Address[] {
  return text.split(',').map(part => {
    const address = parseAddress(part)
    if (!address) throw new UsageError(`${origin} ${text}: must be host:port, or several separated by commas`)
    return address
  })
}

/** Adds the options of a command that uses the JSON API of a service. */
export function withApiOptions(command: Command, server: CliService): Command {
  return withClusterFlags(withUrlOption(command, server))
}
