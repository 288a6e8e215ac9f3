/**
 * Provides Apache Kafka's jars, and runs Kafka's own tools from them. Maven downloads the jars once into the
 * user's cache folder. The version is fixed, because Loggerhead is compared with exactly this version.
 */
import { join } from 'node:path'
import { ensureJars, type JarSet, jarFolder, jarPath } from './maven-jars.ts'
import { type Finished, type RunOptions, run } from './process.ts'

export const kafkaVersion = '4.4.0'

export const log4jArtifacts = ['slf4j-impl', 'core'].map(
  part => `org.apache.logging.log4j:log4j-${part}:2.26.1`,
)

export const log4j = (target: 'SYSTEM_OUT' | 'SYSTEM_ERR', level: string) => `Configuration:
  status: ERROR
  Appenders: { Console: { name: OUT, target: ${target}, PatternLayout: { pattern: "[%d] %p %m (%c)%n" } } }
  Loggers: { Root: { level: "${level}", AppenderRef: { ref: OUT } } }
`

const kafka: JarSet = {
  name: `apache-kafka-${kafkaVersion}`,
  artifacts: [
    `org.apache.kafka:kafka_2.13:${kafkaVersion}`,
    `org.apache.kafka:kafka-tools:${kafkaVersion}`,
    ...log4jArtifacts,
  ],
  files: { 'tools-log4j2.yaml': log4j('SYSTEM_ERR', 'WARN') },
}
export const classpath = jarPath(kafka)
/** Configuration that sends log messages to standard error, so that standard output contains only results. */
const quietLog4j = join(jarFolder(kafka), 'tools-log4j2.yaml')

export const ensureKafkaJars = () => ensureJars(kafka)

const frugalJvm = ['-Xmx256m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xshare:auto']

/**
 * Options that make Java write UTF-8. Without them, Java uses the encoding of the system's locale, which may
 * not be set. Newer versions of Java need the second option for standard output.
 */
const utf8 = ['-Dfile.encoding=UTF-8', '-Dstdout.encoding=UTF-8']

/** Without these options, Java warns about the libraries of the codecs. */
const nativeCodecs = ['--enable-native-access=ALL-UNNAMED', '--sun-misc-unsafe-memory-access=allow']

/** Returns the arguments of `java` that run a class on Kafka's class path. */
export function javaArguments(mainClass: string, args: readonly string[], extraClasspath = ''): string[] {
  const path = extraClasspath ? `${classpath}:${extraClasspath}` : classpath
  const options = [...frugalJvm, ...utf8, ...nativeCodecs, `-Dlog4j2.configurationFile=${quietLog4j}`]
  return [...options, '-cp', path, mainClass, ...args]
}

/** Main class of each tool. Apache Kafka's script `bin/TOOL.sh` runs the same class. */
export const toolClasses = {
  'kafka-acls': 'org.apache.kafka.tools.AclCommand',
  'kafka-client-metrics': 'org.apache.kafka.tools.ClientMetricsCommand',
  'kafka-cluster': 'org.apache.kafka.tools.ClusterTool',
  'kafka-features': 'org.apache.kafka.tools.FeatureCommand',
  'kafka-e2e-latency': 'org.apache.kafka.tools.EndToEndLatency',
  'kafka-groups': 'org.apache.kafka.tools.GroupsCommand',
  'kafka-leader-election': 'org.apache.kafka.tools.LeaderElectionCommand',
  'kafka-log-dirs': 'org.apache.kafka.tools.LogDirsCommand',
  'kafka-metadata-quorum': 'org.apache.kafka.tools.MetadataQuorumCommand',
  'kafka-reassign-partitions': 'org.apache.kafka.tools.reassign.ReassignPartitionsCommand',
  'kafka-share-groups': 'org.apache.kafka.tools.consumer.group.ShareGroupCommand',
  'kafka-streams-groups': 'org.apache.kafka.tools.streams.StreamsGroupCommand',
  'kafka-transactions': 'org.apache.kafka.tools.TransactionsCommand',
  'kafka-topics': 'org.apache.kafka.tools.TopicCommand',
  'kafka-configs': 'org.apache.kafka.tools.ConfigCommand',
  'kafka-console-consumer': 'org.apache.kafka.tools.consumer.ConsoleConsumer',
  'kafka-console-producer': 'org.apache.kafka.tools.ConsoleProducer',
  'kafka-consumer-groups': 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
  'kafka-delete-records': 'org.apache.kafka.tools.DeleteRecordsCommand',
  'kafka-dump-log': 'org.apache.kafka.tools.DumpLogSegments',
  'kafka-get-offsets': 'org.apache.kafka.tools.GetOffsetShell',
  'kafka-producer-perf-test': 'org.apache.kafka.tools.ProducerPerformance',
  'kafka-consumer-perf-test': 'org.apache.kafka.tools.ConsumerPerformance',
  'kafka-verifiable-consumer': 'org.apache.kafka.tools.VerifiableConsumer',
  'kafka-verifiable-producer': 'org.apache.kafka.tools.VerifiableProducer',
  'kafka-broker-api-versions': 'org.apache.kafka.tools.BrokerApiVersionsCommand',
} as const

export type Tool = keyof typeof toolClasses

export const toolArguments = (tool: Tool, args: readonly string[]) => javaArguments(toolClasses[tool], args)

/**
 * Runs one of Kafka's command-line tools in its own Java process, as Apache Kafka's script `bin/TOOL.sh`
 * does.
 */
export async function kafkaTool(
  tool: Tool,
  args: readonly string[],
  options?: RunOptions,
): Promise<Finished> {
  const finished = await run('java', toolArguments(tool, args), options)
  // A tool that Kafka has moved fails in the same way against every broker, so no comparison would notice it.
  if (finished.stderr.includes('Could not find or load main class')) throw new Error(finished.stderr)
  return finished
}
