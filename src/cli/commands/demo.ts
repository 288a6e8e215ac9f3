/** `loggerhead demo`: runs three brokers with the traffic of a small shop, for trying out the console. */
import type { Command } from 'commander'
import { collectSetting } from '../config-options.ts'
import type { DemoOptions } from '../demo/demo.ts'
import type { Terminal } from '../terminal.ts'

const examples = `
The brokers use the default ports, or the next free ones. Ctrl-C stops them and deletes their data.

Examples:
  loggerhead demo
  loggerhead demo --port 19092 --http-port 19644`

export function register(program: Command, terminal: Terminal): void {
  program
    .command('demo')
    .description('run three brokers with example traffic, to try out the console')
    .addHelpText('after', examples)
    .option('-p, --port <port>', 'client port of the first broker; the others use the following ports')
    .option('--host <host>', 'address to listen on for Kafka clients; 0.0.0.0 for all')
    .option('--http-port <port>', 'console port of the first broker; the others use the following ports')
    .option('-s, --set <name=value>', 'override a setting; may be repeated', collectSetting, [])
    .option('--log-level <level>', 'trace, debug, info, warn, error or silent', 'error')
    .option('--json', 'print the addresses and the log as JSON lines')
    .action(async (options: DemoOptions) => (await import('../demo/demo.ts')).runDemo(options, terminal))
}
