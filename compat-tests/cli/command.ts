/** Runs the `loggerhead` command in its own process against any broker, as a user does. */
import { fileURLToPath } from 'node:url'
import { run } from '../../test/support/harness/process.ts'

const bin = fileURLToPath(new URL('../../bin/loggerhead.js', import.meta.url))

export interface Answer {
  code: number
  /** Lines of the standard output. With the option `--json`, each line is a parsed value. */
  lines: unknown[]
  errors: string[]
}

/**
 * Splits an output into lines, and leaves out empty lines. Replaces the broker's address, because it differs
 * from run to run.
 */
function comparable(text: string, bootstrap: string): string[] {
  return text
    .replaceAll(bootstrap, 'BROKER')
    .split('\n')
    .filter(line => line !== '')
}

/** Runs `loggerhead` with these arguments and this standard input. */
export type Cli = (args: readonly string[], input?: string | Buffer) => Promise<Answer>

export function cliFor(bootstrap: string): Cli {
  return async (args, input = '') => {
    const env = { ...process.env, LOGGERHEAD_BROKERS: bootstrap }
    const { code, stdout, stderr } = await run(process.execPath, [bin, ...args], {
      input,
      env,
      timeoutMs: 60_000,
    })
    const lines = comparable(stdout, bootstrap)
    return {
      code,
      lines: args.includes('--json') ? lines.map(line => JSON.parse(line) as unknown) : lines,
      errors: comparable(stderr, bootstrap),
    }
  }
}
