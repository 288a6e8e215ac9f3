/**
 * Finds lines in a broker's log that indicate a defect: errors, stack traces, and connections closed for an
 * internal reason.
 */

/**
 * Allowed reasons for closing a connection: invalid bytes, another protocol, an API that the broker does not
 * serve, a failed Produce request with acks=0, or a request before the login.
 */
const fairReasons = [
  /\(at byte \d+\)$/,
  /^frame of -?\d+ bytes: /,
  /^this looks like /,
  / is not served$/,
  /^(API key -?\d+|\w+)( version -?\d+)? is not supported$/,
  /^acks=0 to /,
  /^a request arrived before authentication$/,
]

export function findDefects(lines: readonly LogLine[]): string[] {
  const defects = new Set<string>()
  for (const line of lines) {
    const { level, event } = line
    if (level === 'error' || event === 'unknown-error' || 'stack' in line) {
      defects.add(JSON.stringify(line).slice(0, 1_000))
    }
    if (event === 'connection-refused' && !fairReasons.some(reason => reason.test(String(line.reason)))) {
      defects.add(`a connection was closed: ${line.reason}`)
    }
  }
  return [...defects]
}

export interface LogLine {
  readonly level: string
  readonly event: string
  readonly [field: string]: unknown
}

export function parseLog(text: string): LogLine[] {
  return text
    .split('\n')
    .filter(line => line.startsWith('{'))
    .map(line => JSON.parse(line) as LogLine)
}
