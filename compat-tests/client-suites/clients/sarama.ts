/**
 * The functional tests of sarama, with the cluster of its docker-compose.yml: five nodes, which clients reach
 * through Toxiproxy. The ports of the proxies are fixed in the tests.
 */
import { delimiter, join } from 'node:path'
import type { BrokerKind } from '../../../test/support/harness/broker.ts'
import { kafkaVersion } from '../../../test/support/harness/kafka-jars.ts'
import { freePort, launch, until } from '../../../test/support/harness/process.ts'
import { Brokers, type NodeOptions } from '../brokers.ts'
import type { ClientSuite, Stage } from '../client-suite.ts'
import { serveFakeDocker } from '../fake-docker.ts'
import { buildGoProgram, buildGoTests, type GoTests } from '../go-module.ts'
import { parseGo } from '../parsers.ts'

const module = {
  path: 'github.com/IBM/sarama',
  version: 'v1.63.0',
  sum: 'h1:/6+VW+pFipC/3mBf+z8/+ZDJQ3Ex/OELCpDo5T+Ww98=',
}

const toxiproxyModule = {
  path: 'github.com/Shopify/toxiproxy/v2',
  version: 'v2.13.0',
  sum: 'h1:+SASZmq0GBNEc38gHzWvWkntJCk7olgfZr1sP6O/Bhk=',
}

const nodeIds = [1, 2, 3, 4, 5]

const settings = {
  'auto.create.topics.enable': 'false',
  'default.replication.factor': '2',
  'offsets.topic.replication.factor': '2',
  'transaction.state.log.replication.factor': '2',
  'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT,CONTROLLER:PLAINTEXT',
}

export const sarama: ClientSuite = {
  name: 'sarama',
  version: module.version,
  notRun: {
    TestFuncIdempotentBufferedSequence: "Searches the log of Kafka's container for a Java exception",
  },
  async install() {
    const choice = { packages: ['.'], files: 'functional_*_test.go', tags: 'functional' }
    const suite = await buildGoTests(module, choice)
    const toxiproxy = await buildGoProgram(toxiproxyModule, 'cmd/server')
    return [
      {
        tests: suite.names,
        // Each test process deletes and creates the same topics.
        concurrency: 1,
        timeoutMs: 420_000,
        parse: parseGo,
        start: (kind, folder) => start(suite, toxiproxy, kind, folder),
      },
    ]
  },
}

async function start(suite: GoTests, toxiproxy: string, kind: BrokerKind, folder: string): Promise<Stage> {
  const apiPort = await freePort()
  const api = `http://127.0.0.1:${apiPort}`
  const proxies = launch(toxiproxy, ['-host=127.0.0.1', `-port=${apiPort}`], join(folder, 'toxiproxy.log'))
  await until('Toxiproxy to listen', () => fetch(`${api}/version`).catch(() => false))
  const nodes = await Promise.all(nodeIds.map(nodeId => proxyNode(api, nodeId)))
  const brokers = await Brokers.start(kind, folder, nodes)
  const docker = await serveFakeDocker(brokers, folder)
  const env = {
    KAFKA_VERSION: kafkaVersion,
    TOXIPROXY_ADDR: api,
    PATH: `${docker.binFolder}${delimiter}${process.env.PATH}`,
  }
  return {
    brokers,
    command: test => suite.command(test, env),
    async close() {
      docker.close()
      proxies.kill('SIGKILL')
      await proxies.ended
    },
  }
}

/** Creates the proxy of a node, and returns the options with which the node advertises it. */
async function proxyNode(api: string, nodeId: number): Promise<NodeOptions> {
  const [port, upstreamPort, proxyPort] = [await freePort(), await freePort(), 29_090 + nodeId]
  const upstream = `127.0.0.1:${upstreamPort}`
  const body = JSON.stringify({ name: `kafka${nodeId}`, listen: `127.0.0.1:${proxyPort}`, upstream })
  const response = await fetch(`${api}/proxies`, { method: 'POST', body })
  if (!response.ok) throw new Error(`Toxiproxy cannot listen on ${proxyPort}: ${await response.text()}`)
  return {
    port,
    listeners: [`PROXIED://${upstream}`],
    settings: {
      ...settings,
      'broker.rack': String(nodeId),
      'advertised.listeners': `PLAINTEXT://127.0.0.1:${port},PROXIED://localhost:${proxyPort}`,
    },
  }
}
