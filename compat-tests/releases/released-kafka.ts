/**
 * Starts one broker of any release of Apache Kafka from 2.8 on, with its default settings. Up to 3.5 it uses
 * ZooKeeper, as `src/protocol/kafka-releases.ts` assumes.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isServing } from '../../test/support/harness/broker.ts'
import { ensureJars, jarPath } from '../../test/support/harness/maven-jars.ts'
import {
  freePort,
  type Launched,
  lastLines,
  launch,
  runOrThrow,
  until,
} from '../../test/support/harness/process.ts'

const HOST = '127.0.0.1'

/** Calls `use` with the port of a new broker of a release such as `3.6.2`, and then removes the broker. */
export async function withKafka<T>(release: string, use: (port: number) => Promise<T>): Promise<T> {
  const jars = { name: `kafka-broker-${release}`, artifacts: [`org.apache.kafka:kafka_2.13:${release}`] }
  await ensureJars(jars)
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-release-'))
  const [log, file] = [join(folder, 'log'), join(folder, 'server.properties')]
  const [port, quorumPort] = [await freePort(), await freePort()]
  const jvm = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', jarPath(jars)]
  const hasZooKeeper = /^(2\.|3\.[0-5]\.)/.test(release)
  const started: Launched[] = []
  try {
    await writeProperties(file, {
      'log.dirs': join(folder, 'data'),
      'advertised.listeners': `PLAINTEXT://${HOST}:${port}`,
      'group.initial.rebalance.delay.ms': 0,
      'offsets.topic.replication.factor': 1,
      'transaction.state.log.replication.factor': 1,
      'transaction.state.log.min.isr': 1,
      ...(hasZooKeeper ? zooKeeperSettings : kraftSettings)(port, quorumPort),
    })
    if (hasZooKeeper) {
      const config = join(folder, 'zookeeper.properties')
      const address = { clientPortAddress: HOST, clientPort: quorumPort, 'admin.enableServer': false }
      await writeProperties(config, { dataDir: join(folder, 'zookeeper'), ...address })
      started.push(launch('java', [...jvm, 'org.apache.zookeeper.server.ZooKeeperServerMain', config], log))
    } else {
      const format = ['format', '--cluster-id', 'loggerheadCompatTestsA', '--config', file]
      await runOrThrow('java', [...jvm, 'kafka.tools.StorageTool', ...format])
    }
    started.push(launch('java', [...jvm, 'kafka.Kafka', file], log))
    const isReady = () => {
      if (started.every(({ isRunning }) => isRunning)) return isServing(HOST, port)
      throw new Error(`Kafka ${release} ended instead of starting\n${lastLines(log)}`)
    }
    await until(`Kafka ${release} to answer`, isReady, 120_000)
    return await use(port)
  } finally {
    for (const one of started) one.kill('SIGKILL')
    await Promise.all(started.map(({ ended }) => ended))
    await rm(folder, { recursive: true, force: true })
  }
}

const zooKeeperSettings = (port: number, quorumPort: number) => ({
  'broker.id': 1,
  listeners: `PLAINTEXT://${HOST}:${port}`,
  'zookeeper.connect': `${HOST}:${quorumPort}`,
})

const kraftSettings = (port: number, quorumPort: number) => ({
  'node.id': 1,
  'process.roles': 'broker,controller',
  listeners: `PLAINTEXT://${HOST}:${port},CONTROLLER://${HOST}:${quorumPort}`,
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': `1@${HOST}:${quorumPort}`,
})

function writeProperties(path: string, settings: object): Promise<void> {
  const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`)
  return writeFile(path, lines.join(''))
}
