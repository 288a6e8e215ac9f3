/**
 * Starts a cluster of Apache Kafka, to try the workload and the checker. A fault that they find there is
 * probably their own.
 *
 * The connections between the nodes cannot be cut, because replicas use the listeners for clients.
 */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { classpath, ensureKafkaJars, log4j } from '../kafka-jars.ts'
import { freePort, runOrThrow } from '../process.ts'
import { type Cluster, ClusterNode, host, killAll } from './cluster.ts'

/** Settings for both kinds of clusters. Groups have few partitions, so that a cluster starts quickly. */
export const sharedSettings = (nodes: number): Record<string, string> => ({
  'default.replication.factor': `${nodes}`,
  'min.insync.replicas': `${Math.floor(nodes / 2) + 1}`,
  'offsets.topic.replication.factor': `${nodes}`,
  'offsets.topic.num.partitions': '4',
  'transaction.state.log.replication.factor': `${nodes}`,
  'transaction.state.log.min.isr': `${Math.floor(nodes / 2) + 1}`,
  'transaction.state.log.num.partitions': '4',
  'group.initial.rebalance.delay.ms': '0',
  'auto.create.topics.enable': 'false',
})

/**
 * Settings with which the nodes have access rules, and let every client change them. The last one keeps the
 * key-value store open to clients that do not log in.
 */
export const accessRules = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'allow.everyone.if.no.acl.found': 'true',
}

/**
 * Settings for tests of faults. The times are shorter than Kafka's defaults, so that a leader is replaced
 * within a few seconds after it was killed or paused.
 */
export const kafkaFaultSettings = {
  ...accessRules,
  'broker.session.timeout.ms': '3000',
  'broker.heartbeat.interval.ms': '500',
  'replica.lag.time.max.ms': '5000',
}

const clusterId = 'loggerheadChaosTestsAA'

/** How the nodes of Apache Kafka are started. The defaults are for tests of faults. */
export interface KafkaOptions {
  readonly settings?: Readonly<Record<string, string>>
  /** Options for Java, such as the size of the heap. */
  readonly javaOptions?: readonly string[]
}

export async function createKafka(
  folder: string,
  count: number,
  { settings = kafkaFaultSettings, javaOptions = ['-Xmx512m', '-XX:+UseSerialGC'] }: KafkaOptions = {},
): Promise<Cluster> {
  await ensureKafkaJars()
  const ids = Array.from({ length: count }, (_, index) => index + 1)
  const controllers = new Map<number, number>()
  for (const id of ids) controllers.set(id, await freePort())
  const voters = [...controllers].map(([id, port]) => `${id}@${host}:${port}`).join(',')
  const log4jFile = join(folder, 'log4j2.yaml')
  await writeFile(log4jFile, log4j('SYSTEM_OUT', 'INFO'))
  const jvm = [...javaOptions, `-Dlog4j2.configurationFile=${log4jFile}`, '-cp', classpath]
  const nodes: ClusterNode[] = []
  for (const id of ids) {
    const port = await freePort()
    const own = join(folder, `node-${id}`)
    await mkdir(own)
    const logFolder = join(own, 'data')
    const properties = {
      ...sharedSettings(count),
      ...settings,
      'node.id': `${id}`,
      'process.roles': 'broker,controller',
      listeners: `PLAINTEXT://${host}:${port},CONTROLLER://${host}:${controllers.get(id)}`,
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': voters,
      'log.dirs': logFolder,
    }
    const file = join(own, 'server.properties')
    const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}\n`)
    await writeFile(file, lines.join(''))
    const format = ['format', '--cluster-id', clusterId, '--config', file]
    await runOrThrow('java', [...jvm, '-XX:TieredStopAtLevel=1', 'kafka.tools.StorageTool', ...format])
    const args = [...jvm, 'kafka.Kafka', file]
    nodes.push(
      new ClusterNode({ id, port, command: 'java', args, logFolder, logFile: join(own, 'kafka.log') }),
    )
  }
  return {
    kind: 'kafka',
    nodes,
    network: undefined,
    // Kafka writes every record to its file before it answers, so the files are complete after a kill too. A
    // proper stop of all nodes would take long, because each one waits for a controller.
    stop: async () => {
      await killAll(nodes)
      return []
    },
    end: () => killAll(nodes),
  }
}
