import { Command } from 'commander'
import { run } from '../../../src/cli/main.ts'
import { processTerminal, type Terminal } from '../../../src/cli/terminal.ts'
import { listFiles } from '../harness/source-files.ts'

export interface CommandResult {
  code: number
  bytes: Buffer
  /** The lines of standard output. */
  lines: string[]
  /** The lines of standard error. */
  notes: string[]
}

export interface CommandOptions {
  input?: string | Buffer | AsyncIterable<Buffer>
  /** Whether a user types the input on a terminal. */
  isTyped?: boolean
  /** Whether the results go to a terminal. */
  showsResults?: boolean
  env?: Record<string, string>
  /** The answers to the questions for passwords. The questions are then among the notes. */
  secrets?: readonly string[]
  /**
   * Called after every write to standard output, with the whole output so far. `interrupt` simulates Ctrl-C.
   */
  wrote?: (sofar: string, interrupt: () => void) => void
}

/** Returns a program with all commands of `loggerhead`. */
export async function loadAllCommands(): Promise<Command> {
  const program = new Command()
  for (const path of listFiles('src/cli/commands').filter(one => /commands\/[\w-]+\.ts$/.test(one))) {
    const { register } = await import(`../../../${path}`)
    register?.(program, processTerminal())
  }
  return program
}

/** Runs a `loggerhead` command in this process, with a simulated terminal. */
export function runCommand(args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
  return runOnTerminal(terminal => run(args, terminal), options)
}

/** Runs the function of a command with a simulated terminal. */
export async function runOnTerminal(
  command: (terminal: Terminal) => Promise<unknown>,
  options: CommandOptions = {},
): Promise<CommandResult> {
  const { input = '', env = {}, wrote } = options
  const written: Buffer[] = []
  const notes: string[] = []
  const secrets = [...(options.secrets ?? [])]
  let code = 0
  let interrupt = () => {}
  const terminal: Terminal = {
    env,
    command: 'loggerhead',
    input: typeof input === 'string' || Buffer.isBuffer(input) ? oneChunk(Buffer.from(input)) : input,
    closeInput() {},
    isTyped: options.isTyped ?? (options.secrets !== undefined && options.input === undefined),
    showsResults: options.showsResults ?? false,
    write(result) {
      written.push(Buffer.from(result))
      wrote?.(Buffer.concat(written).toString(), () => interrupt())
      return undefined
    },
    note: line => void notes.push(line),
    writeError: line => void notes.push(line),
    endWithReader() {},
    progress() {},
    async askSecret(question) {
      if (options.secrets) notes.push(question)
      return secrets.shift()
    },
    onInterrupt(callback) {
      interrupt = callback
      return () => {
        interrupt = () => {}
      }
    },
    exit(given) {
      code = given
    },
  }
  await command(terminal)
  const bytes = Buffer.concat(written)
  const text = bytes.toString()
  return { code, bytes, lines: text === '' ? [] : text.replace(/\n$/, '').split('\n'), notes }
}

async function* oneChunk(bytes: Buffer): AsyncGenerator<Buffer> {
  if (bytes.length > 0) yield bytes
}
