/**
 * `loggerhead kafka-tool NAME …`: the tools of Kafka that compose files and tutorials call. In the container
 * image, each of their names is a link to this command.
 *
 * The tools are aliases of our commands. Scripts search their output and test their exit codes, so both have
 * the same form as in Kafka: any failure ends with 1.
 */
import { cliFailureOf, UsageError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'
import { type KafkaTool, parseToolLine, toolHelpLines } from './tool.ts'
import { ReportedFailure, type RunCommand, ToolRun } from './tool-run.ts'

/** The tools, by their names without `.sh`. The Dockerfile has the same list. */
export const kafkaTools: Readonly<Record<string, () => Promise<KafkaTool>>> = {
  cub: async () => (await import('./cluster.ts')).cub,
  'kafka-acls': async () => (await import('./acls.ts')).kafkaAcls,
  'kafka-broker-api-versions': async () => (await import('./cluster.ts')).kafkaBrokerApiVersions,
  'kafka-cluster': async () => (await import('./cluster.ts')).kafkaCluster,
  'kafka-configs': async () => (await import('./configs.ts')).kafkaConfigs,
  'kafka-console-consumer': async () => (await import('./console-consumer.ts')).kafkaConsoleConsumer,
  'kafka-console-producer': async () => (await import('./console-producer.ts')).kafkaConsoleProducer,
  'kafka-consumer-groups': async () => (await import('./consumer-groups.ts')).kafkaConsumerGroups,
  'kafka-metadata-quorum': async () => (await import('./cluster.ts')).kafkaMetadataQuorum,
  'kafka-storage': async () => (await import('./storage.ts')).kafkaStorage,
  'kafka-topics': async () => (await import('./topics.ts')).kafkaTopics,
}

/** Runs a tool. The first word is its name. Sets the exit code, and never throws. */
export async function runKafkaTool(
  [name = '', ...words]: readonly string[],
  terminal: Terminal,
  run: RunCommand,
): Promise<void> {
  try {
    if (!Object.hasOwn(kafkaTools, name))
      throw new UsageError(`${name}: must be one of ${Object.keys(kafkaTools).join(', ')}`)
    const tool = await kafkaTools[name]!()
    if (words.includes('--version')) return await run(['--version'], terminal)
    if (words.includes('--help') || words.includes('-h'))
      return await terminal.write(`${toolHelpLines(name, tool).join('\n')}\n`)
    const line = parseToolLine(name, tool, words)
    await line.action.run(new ToolRun(name, line, terminal, run))
  } catch (error) {
    if (!(error instanceof ReportedFailure)) for (const line of cliFailureOf(error).lines) terminal.note(line)
    terminal.exit(1)
  }
}
