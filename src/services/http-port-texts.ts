/**
 * The messages about what `loggerhead.http.port` serves beyond health and metrics. The console's settings
 * apply to all services with `httpPaths`, because users know the port by the console.
 */

export const MONITORING_ONLY_FAILURE = {
  error: 'CONSOLE_OFF',
  message:
    'this port serves only health checks and metrics, because loggerhead.console.enable=false: restart ' +
    'one broker with loggerhead.console.enable=true, and make sure that its listeners require ' +
    'authentication or that only you can reach it',
}

export const READ_ONLY_PORT_TEXT =
  'this port is read-only, because loggerhead.console.read.only=true: use a broker that was started ' +
  'without that setting'

/** Follows the notice that health and metrics are open to every client. */
export const OPEN_SERVICES_TEXT =
  'The console, including all records, is open too, because the listeners do not require ' +
  'authentication: set loggerhead.console.enable=false to close it'
