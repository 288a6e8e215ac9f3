/**
 * Provides the release of Apache Kafka that the benchmarks compare with: its broker and its tools. The
 * variable `KAFKA_VERSION` selects another one. The tests of compatibility have a version of their own,
 * because their recordings depend on it.
 */
import { join } from 'node:path'
import { log4j, log4jArtifacts } from '../test/support/harness/kafka-jars.ts'
import { ensureJars, type JarSet, jarFolder, jarPath } from '../test/support/harness/maven-jars.ts'

export const kafkaVersion = process.env.KAFKA_VERSION || '4.4.0'

const jars: JarSet = {
  name: `benchmark-kafka-${kafkaVersion}`,
  artifacts: [
    `org.apache.kafka:kafka_2.13:${kafkaVersion}`,
    `org.apache.kafka:kafka-tools:${kafkaVersion}`,
    ...log4jArtifacts,
  ],
  files: { 'broker.yaml': log4j('SYSTEM_OUT', 'INFO'), 'tool.yaml': log4j('SYSTEM_ERR', 'WARN') },
}

export const ensureKafka = () => ensureJars(jars)

/** The Java options that Kafka's scripts bin/kafka-server-start.sh and bin/kafka-run-class.sh set. */
const heaps = { broker: ['-Xmx1G', '-Xms1G'], tool: ['-Xmx512M'] }
const javaOptions = [
  '-server',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
  '-XX:+ExplicitGCInvokesConcurrent',
  '-Djava.awt.headless=true',
]

/** Returns the arguments of `java` that run a class of Kafka as its scripts do. */
export function javaArguments(
  role: keyof typeof heaps,
  mainClass: string,
  args: readonly string[],
): string[] {
  const logging = `-Dlog4j2.configurationFile=${join(jarFolder(jars), `${role}.yaml`)}`
  return [...heaps[role], ...javaOptions, logging, '-cp', jarPath(jars), mainClass, ...args]
}
