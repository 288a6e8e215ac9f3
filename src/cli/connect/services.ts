/** The ports other than Kafka's that commands use, and the ways in which a user overrides their addresses. */
import type { Command } from 'commander'
import { UsageError } from '../failure.ts'
import { type ClientSetting, EVENTS_URL, HTTP_URL, KV_ENDPOINTS, REGISTRY_URL } from './client-settings.ts'

export interface CliService {
  /** The name of its port in DescribeServices. */
  readonly port: string
  readonly title: string
  /** The title where the rest of a message leaves no doubt. */
  readonly shortTitle: string
  readonly flag: string
  /** The field of the flag in the options. */
  readonly option: 'schemaRegistryUrl' | 'eventsUrl' | 'httpUrl' | 'endpoints'
  readonly variable: string
  /** The setting in a profile. */
  readonly setting: string
  /** Where it is if nothing names a cluster. */
  readonly defaultUrl: string
  /** The settings of a broker that switch the port on, open it to other machines, and do so with TLS. */
  readonly opening: Readonly<Record<'on' | 'remote' | 'tls', string>>
  /** The start of all paths of its API. */
  readonly prefix?: string
  /** The likely reason why nothing listens at the URL. */
  readonly hint?: string
}

const listening = (name: string, port: number): CliService['opening'] => ({
  on: `loggerhead.${name}.enable=true`,
  remote: `loggerhead.${name}.listeners=http://:${port}`,
  tls: `loggerhead.${name}.listeners=https://:${port}`,
})

export const KV_STORE: CliService = {
  port: 'kv',
  title: 'key-value store',
  shortTitle: 'key-value store',
  flag: '--endpoints',
  option: 'endpoints',
  variable: 'ETCDCTL_ENDPOINTS',
  setting: KV_ENDPOINTS,
  defaultUrl: '127.0.0.1:2379',
  opening: listening('kv', 2379),
}

export const REGISTRY: CliService = {
  port: 'schemas',
  title: 'schema registry',
  shortTitle: 'registry',
  flag: '--schema-registry-url',
  option: 'schemaRegistryUrl',
  variable: 'LOGGERHEAD_SCHEMA_REGISTRY_URL',
  setting: REGISTRY_URL,
  defaultUrl: 'http://localhost:8081',
  opening: listening('schemas', 8081),
}

export const EVENT_BUS: CliService = {
  port: 'events',
  title: 'event bus',
  shortTitle: 'event bus',
  flag: '--events-url',
  option: 'eventsUrl',
  variable: 'LOGGERHEAD_EVENTS_URL',
  setting: EVENTS_URL,
  defaultUrl: 'http://localhost:8082',
  opening: listening('events', 8082),
  prefix: '/events/v1',
  hint: 'it is disabled unless the broker starts with --dev or with loggerhead.events.enable=true',
}

export const HTTP_PORT: CliService = {
  port: 'http',
  title: 'HTTP port of a broker',
  shortTitle: 'HTTP port',
  flag: '--http-url',
  option: 'httpUrl',
  variable: 'LOGGERHEAD_HTTP_URL',
  setting: HTTP_URL,
  defaultUrl: 'http://localhost:9644',
  opening: {
    on: 'loggerhead.http.enable=true',
    remote: 'loggerhead.http.host=0.0.0.0',
    tls: 'loggerhead.http.host=0.0.0.0 and loggerhead.http.tls.enable=true',
  },
  hint: 'a broker must be running, and loggerhead.http.enable must not be false',
}

export const CLI_SERVICES: readonly CliService[] = [KV_STORE, REGISTRY, EVENT_BUS, HTTP_PORT]

export function withUrlOption(command: Command, service: CliService): Command {
  const { flag, title, variable } = service
  const value = service === KV_STORE ? 'list' : 'url'
  return command.option(
    `${flag} <${value}>`,
    `the ${title} (default: ${variable}, or discovered from the brokers)`,
  )
}

/**
 * Parses the setting that names a service. Errors do not repeat it, because it may have a password. As in
 * etcdctl, an endpoint of the key-value store needs no scheme: then `usesTls` decides.
 */
export function urlsIn({ text, origin }: ClientSetting, service: CliService, usesTls = false): URL[] {
  const { shortTitle, defaultUrl } = service
  return text.split(',').map(part => {
    const scheme = service === KV_STORE && !part.includes('://') ? `http${usesTls ? 's' : ''}://` : ''
    const url = URL.parse(scheme + part.trim())
    if (!url || !/^https?:$/.test(url.protocol))
      throw new UsageError(
        `${origin}: the ${shortTitle} must be a URL such as ${defaultUrl}, or several separated by commas`,
      )
    const ways = service === REGISTRY ? '--user, or basic.auth.user.info' : '--user'
    if (url.username || url.password)
      throw new UsageError(
        `${origin}: the URL of the ${shortTitle} must not contain credentials: use ${ways}`,
      )
    return url
  })
}
