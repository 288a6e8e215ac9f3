/**
 * The mode of `loggerhead.http.port`, which says what that port serves beyond health and metrics. It applies
 * to all services with `httpPaths`. Users know it by the console, so the setting and its messages name that.
 */
import type { Config } from '../settings/load.ts'

const SETTING = 'loggerhead.console.mode'

export function httpPortModeOf(config: Config) {
  return config.value(SETTING)
}

export const MONITORING_ONLY_FAILURE = {
  error: 'CONSOLE_OFF',
  message: `this port serves only health and metrics, because ${SETTING}=off: restart one broker with ${SETTING}=on, and make sure that its listeners demand a login or that only you can reach it`,
}

export const READ_ONLY_PORT_TEXT = `this port changes nothing, because ${SETTING}=read-only: use a broker that was started with ${SETTING}=on`

/** Follows the notice that health and metrics are open to every client. */
export const OPEN_SERVICES_TEXT = `So is the console, with all records, because the listeners ask for no login: ${SETTING}=off closes it`
