/**
 * The messages about what `loggerhead.http.port` serves beyond health and metrics. The console's settings
 * apply to all services with `httpPaths`, because users know the port by the console.
 */

export const MONITORING_ONLY_FAILURE = {
  error: 'CONSOLE_OFF',
  message:
    'this port serves only health and metrics, because loggerhead.console.enable=false: restart one broker with loggerhead.console.enable=true, and make sure that its listeners demand a login or that only you can reach it',
}

export const READ_ONLY_PORT_TEXT =
  'this port changes nothing, because loggerhead.console.read.only=true: use a broker that was started without that setting'

/** Follows the notice that health and metrics are open to every client. */
export const OPEN_SERVICES_TEXT =
  'So is the console, with all records, because the listeners ask for no login: loggerhead.console.enable=false closes it'
