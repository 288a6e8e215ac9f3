/**
 * Parses subscriptions to client metrics (KIP-714). A subscription is a resource of type CLIENT_METRICS with
 * three settings:
 *
 *   interval.ms   time between two pushes
 *   metrics       comma-separated prefixes of metric names, or `*` for all metrics; empty means none
 *   match         comma-separated conditions such as client_id=PATTERN; a client must meet all of them
 */
import { LinearPattern, PatternError } from '../../base/linear-pattern.ts'
import { splitCommaList } from '../../settings/setting.ts'

/** The time between two pushes, in milliseconds, for subscriptions that do not set `interval.ms`. */
export const PUSH_INTERVAL_MS = 300_000
export const ALL_METRICS = '*'

/** The properties of a client that the setting `match` can test. `match` uses the same names. */
export interface TelemetryClient {
  readonly client_instance_id: string
  readonly client_id: string
  readonly client_software_name: string
  readonly client_software_version: string
  readonly client_source_address: string
  readonly client_source_port: string
}

/** A subscription with parsed settings. */
export interface TelemetrySubscription {
  readonly intervalMs: number
  readonly metrics: readonly string[]
  matches(client: TelemetryClient): boolean
}

export function parseTelemetrySubscription(configs: ReadonlyMap<string, string>): TelemetrySubscription {
  const intervalMs = Number(configs.get('interval.ms') ?? PUSH_INTERVAL_MS)
  const selectors = splitCommaList(configs.get('match')).map(readSelector)
  return {
    intervalMs,
    metrics: splitCommaList(configs.get('metrics')),
    matches: client => selectors.every(selects => selects(client)),
  }
}

type Selector = (client: TelemetryClient) => boolean

/**
 * Parses one condition of `match`. An invalid condition matches no client. It must not cause an error,
 * because the client's requests would then fail. Settings are validated when they are set, but those from
 * earlier versions might be invalid.
 */
function readSelector(text: string): Selector {
  const [name = '', source = ''] = text.split('=', 2).map(part => part.trim())
  try {
    const pattern = new LinearPattern(source)
    return client => isSelectorName(name, client) && pattern.matches(client[name])
  } catch (error) {
    if (!(error instanceof PatternError)) throw error
    return () => false
  }
}

function isSelectorName(name: string, client: TelemetryClient): name is keyof TelemetryClient {
  return Object.hasOwn(client, name)
}
