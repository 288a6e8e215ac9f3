/** The log of `loggerhead start`: where its lines go, and the messages that begin and announce a start. */
import type { LogFields, Logger } from '../base/logger.ts'
import { type Address, formatAddress } from '../base/network.ts'
import type { LocalCertificates } from '../base/node/local-authority.ts'
import { NodeClock } from '../base/node/node-clock.ts'
import { allPorts } from '../services/catalogue.ts'
import { consoleUrlOf, httpScheme } from '../services/endpoints.ts'
import { portOf } from '../services/port.ts'
import { type Config, skipsSyncsLocally } from '../settings/load.ts'
import { connectOptions } from './lifecycle/connect-options.ts'
import { HeldLines } from './lifecycle/held-lines.ts'

export interface LogOptions {
  pretty?: boolean
  json?: boolean
}

export interface StartLog {
  readonly logger: Logger
  /** Whether the log has plain lines for people, and not JSON. */
  readonly isPretty: boolean
  /** Writes a line that is formatted already. */
  write(line: string): void
  /** Keeps the first lines until the caller releases or drops them, or the process ends. */
  readonly held: HeldLines
}

/** Opens the log on standard output. */
export async function openLog({ pretty, json }: LogOptions, config: Config): Promise<StartLog> {
  const [{ createLogger }, { openLogOutput }] = await Promise.all([
    import('../base/json-logger.ts'),
    import('../base/node/log-output.ts'),
  ])
  const isPretty = pretty ?? (!json && process.stdout.isTTY === true)
  const held = new HeldLines(openLogOutput(process.stdout), new NodeClock())
  process.once('exit', () => held.release())
  const write = (line: string) => held.write(line)
  const logger = createLogger({ level: config.value('loggerhead.log.level'), pretty: isPretty, write })
  return { logger, isPretty, write, held }
}

/** Logs what the user should know about the settings. `hasLocalNodes` is true for `--nodes`. */
export function logNotices(config: Config, logger: Logger, { hasLocalNodes = false } = {}): void {
  for (const { level, text } of config.notices) logger[level]({ event: 'config' }, text)
  if (config.value('loggerhead.dev')) logger.warn({ event: 'dev' }, devWarning(config, hasLocalNodes))
  const release = config.value('loggerhead.kafka.version')
  if (release !== null)
    logger.info({ event: 'config' }, `exposing only the APIs of Kafka ${release} to clients`)
}

function devWarning(config: Config, hasLocalNodes: boolean): string {
  if (hasLocalNodes && skipsSyncsLocally(config))
    return (
      'DEVELOPMENT MODE: writes are NOT synced to disk; a power loss can lose acknowledged records and ' +
      'make the data directory unusable'
    )
  if (config.quorum && !hasLocalNodes)
    return 'development mode: new consumer groups start without a delay; writes are synced to disk because this is a cluster'
  const isUnsynced = config.value('log.flush.interval.messages') === Infinity
  return isUnsynced
    ? 'DEVELOPMENT MODE: writes are NOT synced to disk; a power loss can lose acknowledged records'
    : 'development mode; writes are synced to disk because log.flush.interval.messages is set'
}

/** The places that the ready line names. */
export interface ReadyAddresses {
  readonly listeners: readonly Address[]
  readonly http: readonly Address[]
  /** The addresses of the services, by the name of their port. */
  readonly ports: Readonly<Record<string, readonly Address[]>>
  readonly data: readonly string[]
}

/** Returns the fields of the ready line. */
export function readyFields({ listeners, http, ports, data }: ReadyAddresses): LogFields {
  const ofServices = allPorts().map(({ name, readyField = name }) => [readyField, ports[name]])
  return { listeners, http, ...Object.fromEntries(ofServices), data }
}

/**
 * Returns the text that announces that clients can connect. It ends with a command to try next.
 * `certificates` are those of `--tls`.
 */
export function readyText(
  { listeners, http, ports, data }: ReadyAddresses,
  config: Config,
  ownCommand: string,
  certificates?: LocalCertificates,
): string {
  const [first] = listeners
  const parts = [first ? `ready on ${inWords(listeners.map(formatAddress))}` : 'ready as a controller']
  for (const description of allPorts()) {
    const { name, contents = `requests for ${name}`, endpoints } = portOf(description, config)
    const schemeOf = (bound: number) => (endpoints.find(({ port }) => port === bound) ?? endpoints[0]!).scheme
    if (ports[name]?.length) parts.push(`${contents} on ${urlsOf(ports[name], schemeOf)}`)
    else if (endpoints.length > 0) parts.push(`${contents} disabled (port already in use)`)
  }
  if (http.length > 0) parts.push(`health and metrics on ${urlsOf(http, () => httpScheme(config))}`)
  parts.push(`data in ${data.join(', ')}`)
  const next = first
    ? `${ownCommand} cluster info${connectOptions(first, config, certificates)}`
    : 'start the brokers'
  const page = first && http[0] && consoleUrlOf(http[0], config)
  return `${parts.join(', ')}${page ? `; console: ${page}` : ''}; next: ${next}`
}

/** Returns one URL for each port. `localhost` means two addresses with the same port. */
function urlsOf(addresses: readonly Address[], schemeOf: (port: number) => string): string {
  const byPort = new Map(addresses.toReversed().map(address => [address.port, address]))
  return inWords(
    [...byPort.values()].toReversed().map(one => `${schemeOf(one.port)}://${formatAddress(one)}`),
  )
}

/** Returns a list as it is written in a sentence: `a`, `a and b`, or `a, b and c`. */
function inWords(items: readonly string[]): string {
  return [items.slice(0, -1).join(', '), ...items.slice(-1)].filter(part => part !== '').join(' and ')
}
