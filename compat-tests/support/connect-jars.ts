/** Provides Kafka Connect with its file connectors and MirrorMaker 2. */
import {
  classpath,
  ensureKafkaJars,
  javaArguments,
  kafkaVersion,
  log4jArtifacts,
} from '../../test/support/harness/kafka-jars.ts'
import { ensureJars, type JarSet, jarPath } from '../../test/support/harness/maven-jars.ts'

const connect: JarSet = {
  name: `kafka-connect-${kafkaVersion}`,
  artifacts: [
    ...['runtime', 'file', 'mirror'].map(part => `org.apache.kafka:connect-${part}:${kafkaVersion}`),
    ...log4jArtifacts,
  ],
}

export const ensureConnectJars = () => Promise.all([ensureKafkaJars(), ensureJars(connect)])

/** Returns the arguments of `java` that run a class of Kafka Connect, with the options of Kafka's tools. */
export function connectArguments(mainClass: string, args: readonly string[]): string[] {
  return javaArguments(mainClass, args).map(argument =>
    argument === classpath ? jarPath(connect) : argument,
  )
}
