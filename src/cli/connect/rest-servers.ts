/** The servers that commands reach over HTTP, and the ways in which a user names each of them. */
import type { Command } from 'commander'
import { UsageError } from '../failure.ts'
import { type ClientSetting, EVENTS_URL, REGISTRY_URL } from './client-settings.ts'

export interface RestServer {
  readonly title: string
  /** The title where the rest of a message leaves no doubt. */
  readonly shortTitle: string
  readonly flag: string
  readonly variable: string
  /** The setting in a profile. */
  readonly setting: string
  readonly defaultUrl: string
  /** The likely reason why nothing listens at the URL. */
  readonly hint?: string
}

export const REGISTRY: RestServer = {
  title: 'schema registry',
  shortTitle: 'registry',
  flag: '--registry',
  variable: 'LOGGERHEAD_SCHEMA_REGISTRY',
  setting: REGISTRY_URL,
  defaultUrl: 'http://localhost:8081',
}

export const EVENT_BUS: RestServer = {
  title: 'event bus',
  shortTitle: 'event bus',
  flag: '--events-url',
  variable: 'LOGGERHEAD_EVENTS_URL',
  setting: EVENTS_URL,
  defaultUrl: 'http://localhost:8082',
  hint: 'it is off unless the broker starts with --dev or with loggerhead.events.listeners',
}

export function withUrlOption(command: Command, { flag, title, variable, defaultUrl }: RestServer): Command {
  return command.option(`${flag} <url>`, `the ${title} (default: ${variable} or ${defaultUrl})`)
}

/** Parses the setting that names a server. Errors do not repeat it, because it may have a password. */
export function urlsIn({ text, origin }: ClientSetting, server: RestServer): URL[] {
  const { shortTitle, defaultUrl } = server
  return text.split(',').map(part => {
    const url = URL.parse(part.trim())
    if (!url || !/^https?:$/.test(url.protocol))
      throw new UsageError(
        `${origin}: the ${shortTitle} must be a URL such as ${defaultUrl}, or several separated by commas`,
      )
    const ways = server === REGISTRY ? '--user, or basic.auth.user.info' : '--user'
    if (url.username || url.password)
      throw new UsageError(`${origin}: the URL of the ${shortTitle} must have no login: use ${ways}`)
    return url
  })
}
