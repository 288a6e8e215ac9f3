/**
 * Runs Kafka's command-line tools, and returns their output in a form that can be compared between brokers.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Tool } from '../../test/support/harness/kafka-jars.ts'
import { until } from '../../test/support/harness/process.ts'
import { runTool } from '../support/tool-machine.ts'

/**
 * Splits the output of a tool into lines, and each line into words. Removes log messages and stack traces.
 * Replaces topic ids and the paths of log directories, because they differ from run to run.
 */
export function rows(text: string): string[][] {
  return text
    .split('\n')
    .filter(line => line.trim() && !line.startsWith('[') && !line.startsWith('\tat '))
    .map(line =>
      line
        .replaceAll(/TopicId: \S+/g, 'TopicId')
        .replaceAll(/"log_dirs":\[[^\]]*/g, list => list.replaceAll(/"\/[^"]*/g, '"FOLDER'))
        .trim()
        .split(/\s+/),
    )
}

export interface Answer {
  code: number
  rows: string[][]
}

export async function tool(
  name: Tool,
  bootstrap: string,
  args: readonly string[],
  input?: string,
): Promise<Answer> {
  const options = { timeoutMs: 60_000, ...(input !== undefined && { input }) }
  const where = ['--bootstrap-server', bootstrap]
  // `kafka-cluster` expects the name of a command before its options.
  const all = name === 'kafka-cluster' ? [...args, ...where] : [...where, ...args]
  const { code, stdout } = await runTool(bootstrap, name, all, options)
  return { code, rows: rows(stdout) }
}

/**
 * Creates a topic, and waits until `kafka-topics` can describe it. Apache Kafka may not know a new topic for
 * a moment after it has responded to the request.
 */
export async function createTopic(
  bootstrap: string,
  topic: string,
  ...args: readonly string[]
): Promise<void> {
  await tool('kafka-topics', bootstrap, ['--create', '--topic', topic, ...args])
  await until(`topic ${topic}`, async () => {
    const { code, rows } = await tool('kafka-topics', bootstrap, ['--describe', '--topic', topic])
    return code === 0 && rows.length > 0
  })
}

/** Writes `content` to a temporary file, calls `run` with the path of the file, and then deletes the file. */
export async function withFile<T>(content: string, run: (path: string) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-'))
  try {
    const path = join(folder, 'input')
    await writeFile(path, content)
    return await run(path)
  } finally {
    await rm(folder, { recursive: true })
  }
}
