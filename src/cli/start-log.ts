/** The log of `loggerhead start`: where its lines go, and the messages that begin and announce a start. */

import type { LogFields, Logger } from '../base/logger.ts'
import { type Address, formatAddress } from '../base/network.ts'
import type { Config } from '../broker/settings/load.ts'
import { allPorts } from '../services/catalogue.ts'
import { httpScheme } from '../services/endpoints.ts'
import { portOf } from '../services/port.ts'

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
}

const REACHED_BY_LOCALHOST = new Set(['', 'localhost', '127.0.0.1', '::1', '0.0.0.0', '::'])

/** Opens the log on standard output. */
export async function openLog({ pretty, json }: LogOptions, config: Config): Promise<StartLog> {
  const [{ createLogger }, { standardOutput }] = await Promise.all([
    import('../base/pino-logger.ts'),
    import('../base/node/log-output.ts'),
  ])
  const isPretty = pretty ?? (!json && process.stdout.isTTY === true)
  const write = standardOutput()
  const logger = createLogger({ level: config.value('loggerhead.log.level'), pretty: isPretty, write })
  return { logger, isPretty, write }
}

/** Logs what the user should know about the settings. */
export function logNotices(config: Config, logger: Logger): void {
  for (const { level, text } of config.notices) logger[level]({ event: 'config' }, text)
  if (config.value('loggerhead.dev')) logger.warn({ event: 'dev' }, devWarning(config))
}

function devWarning(config: Config): string {
  if (config.quorum) return 'development mode: new consumer groups start without a delay'
  const isUnsynced = config.value('log.flush.interval.messages') === Infinity
  return isUnsynced
    ? 'DEVELOPMENT MODE: writes are NOT synced to disk; a power failure loses acknowledged records'
    : 'development mode; writes are synced to disk because log.flush.interval.messages is set'
}

/** The places that the ready line names. */
export interface ReadyPlaces {
  readonly listeners: readonly Address[]
  readonly http: readonly Address[]
  /** The addresses of the services, by the name of their port. */
  readonly ports: Readonly<Record<string, readonly Address[]>>
  readonly data: readonly string[]
}

/** Returns the fields of the ready line. */
export function readyFields({ listeners, http, ports, data }: ReadyPlaces): LogFields {
  const ofServices = allPorts().map(({ name, readyField = name }) => [readyField, ports[name]])
  return { listeners, http, ...Object.fromEntries(ofServices), data }
}

/**
 * Returns the text that announces that clients can connect. It ends with a command to try next, which needs
 * `options`.
 */
export function readyText(
  { listeners, http, ports, data }: ReadyPlaces,
  config: Config,
  ownCommand: string,
  options = '',
): string {
  const parts = [`ready on ${inWords(listeners.map(formatAddress))}`]
  for (const description of allPorts()) {
    const { name, contents = `requests for ${name}`, endpoints } = portOf(description, config)
    if (ports[name]?.length) parts.push(`${contents} on ${urlsOf(ports[name], endpoints[0]!.scheme)}`)
    else if (endpoints.length > 0) parts.push(`no ${contents} (their port is in use)`)
  }
  if (http.length > 0) parts.push(`health and metrics on ${urlsOf(http, httpScheme(config))}`)
  parts.push(`data in ${data.join(', ')}`)
  return `${parts.join(', ')}; next: ${ownCommand} cluster info${brokersOption(listeners[0]!)}${options}`
}

/** Returns one URL for each port. `localhost` means two addresses with the same port. */
function urlsOf(addresses: readonly Address[], scheme: string): string {
  const byPort = new Map(addresses.toReversed().map(address => [address.port, address]))
  return inWords([...byPort.values()].toReversed().map(one => `${scheme}://${formatAddress(one)}`))
}

/**
 * Returns the option with which a command on this machine finds the broker, such as ` -b localhost:19092`.
 * Returns an empty string if the command finds the broker without an option.
 */
function brokersOption({ host, port }: Address): string {
  if (!REACHED_BY_LOCALHOST.has(host)) return ` -b ${formatAddress({ host, port })}`
  return port === 9092 ? '' : ` -b localhost:${port}`
}

/** Returns a list as it is written in a sentence: `a`, `a and b`, or `a, b and c`. */
function inWords(items: readonly string[]): string {
  return [items.slice(0, -1).join(', '), ...items.slice(-1)].filter(part => part !== '').join(' and ')
}
