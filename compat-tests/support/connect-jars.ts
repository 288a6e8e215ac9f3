/**
 * Provides Kafka Connect with its file connectors and MirrorMaker 2. They have a version of their own: the
 * connectors of Apache Kafka 4.4.0 could not be downloaded with Maven, and older ones do not run on its jars.
 */
import { classpath, ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { ensureJars, type JarSet, jarPath } from '../../test/support/harness/maven-jars.ts'

const connectVersion = '4.3.0'

const connect: JarSet = {
  name: `kafka-connect-${connectVersion}`,
  artifacts: [
    ...['runtime', 'file', 'mirror'].map(part => `org.apache.kafka:connect-${part}:${connectVersion}`),
    'org.apache.logging.log4j:log4j-slf4j-impl:2.25.3',
    'org.apache.logging.log4j:log4j-core:2.25.3',
  ],
}

export const ensureConnectJars = () => Promise.all([ensureKafkaJars(), ensureJars(connect)])

/** Returns the arguments of `java` that run a class of Kafka Connect, with the options of Kafka's tools. */
export function connectArguments(mainClass: string, args: readonly string[]): string[] {
  return javaArguments(mainClass, args).map(argument =>
    argument === classpath ? jarPath(connect) : argument,
  )
}
