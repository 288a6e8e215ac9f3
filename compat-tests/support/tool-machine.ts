/**
 * Runs Kafka's command-line tools one after another in a Java process that keeps running (Tools.java).
 * Starting a separate process for each tool would take 1.5 s, which is much longer than most tools run.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  ensureKafkaJars,
  javaArguments,
  type Tool,
  toolClasses,
} from '../../test/support/harness/kafka-jars.ts'
import { type Finished, lastLines, launchLines, type RunOptions } from '../../test/support/harness/process.ts'

const program = fileURLToPath(new URL('Tools.java', import.meta.url))

interface Machine {
  run(tool: Tool, args: readonly string[], options: RunOptions): Promise<Finished>
}

/** Java processes, one for each broker, because the scenarios run against all brokers at the same time. */
const machines = new Map<string, Promise<Machine>>()

/**
 * Runs one of Kafka's command-line tools against a broker. The result is the same as that of `bin/TOOL.sh`.
 */
export async function runTool(
  bootstrap: string,
  tool: Tool,
  args: readonly string[],
  options: Pick<RunOptions, 'input' | 'timeoutMs'> = {},
): Promise<Finished> {
  let machine = machines.get(bootstrap)
  if (!machine) {
    machine = start()
    machines.set(bootstrap, machine)
  }
  return (await machine).run(tool, args, options)
}

async function start(): Promise<Machine> {
  await ensureKafkaJars()
  const folder = mkdtempSync(join(tmpdir(), 'loggerhead-compat-tools-'))
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
  const log = join(folder, 'tools.log')
  const waiting: PromiseWithResolvers<Finished>[] = []
  const onLine = (line: string) => waiting.shift()?.resolve(JSON.parse(line) as Finished)
  const machine = launchLines('java', javaArguments(program, []), log, onLine)
  let last: Promise<unknown> = Promise.resolve()
  const run: Machine['run'] = async (tool, args, { input = '', timeoutMs = 60_000 }) => {
    const answer = Promise.withResolvers<Finished>()
    waiting.push(answer)
    machine.write(`${JSON.stringify({ main: toolClasses[tool], args, input: String(input), timeoutMs })}\n`)
    const died = machine.ended.then(code => {
      throw new Error(`the machine of the tools ended with ${code}\n${lastLines(log)}`)
    })
    const finished = await Promise.race([answer.promise, died])
    if (finished.code === -1) throw new Error(`${tool} ${args.join(' ')} did not end in ${timeoutMs} ms`)
    return finished
  }
  return {
    // Only one tool runs at a time, because all tools share the standard output of the Java process.
    run: (...call) => {
      const turn = last.then(() => run(...call))
      last = turn.catch(() => {})
      return turn
    },
  }
}
