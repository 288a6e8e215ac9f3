/**
 * Runs `loggerhead start --nodes 3 --dev` in a temporary folder, and a small shop in the same process.
 * The shop is made of ordinary clients, so the console shows nothing that it would not show of a real one.
 */

import { formatAddress, type Network } from '../../base/network.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { temporaryFolder } from '../../base/node/terminal/temporary-folder.ts'
import { isWildcard } from '../../settings/quorum.ts'
import { type ConfigOptions, withSettings } from '../config-options.ts'
import { areFree } from '../local-cluster/free-ports.ts'
import { type RunningCluster, startCluster } from '../local-cluster/start-cluster.ts'
import { printResult } from '../output/results.ts'
import type { CommandRun, Terminal } from '../terminal.ts'
import { DemoActors } from './actors.ts'
import { startConsumers } from './consumers.ts'
import { startKeys } from './keys.ts'
import { startProducers } from './producers.ts'
import { registerSchemas } from './schemas.ts'
import { setUpShop } from './setup.ts'
import { createExports, type DemoAccessKey, startStorage } from './storage.ts'
import { openSink, subscribeSink } from './webhook.ts'

export type DemoOptions = Pick<ConfigOptions, 'host' | 'port' | 'httpPort' | 'set' | 'logLevel'> & {
  json?: boolean
}

const NODES = 3
const SETTINGS = {
  // A visitor stays for minutes, and should see retention and compaction at work.
  'log.retention.check.interval.ms': 5_000,
  'log.cleaner.backoff.ms': 5_000,
  'log.segment.delete.delay.ms': 1_000,
  // The usual 50 partitions of each would hide the shop's own.
  'offsets.topic.num.partitions': 3,
  'transaction.state.log.num.partitions': 3,
  'share.coordinator.state.topic.num.partitions': 3,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  // With ACLs, metrics would need a login, and the demo has none.
  'loggerhead.http.metrics.public': 'true',
}

export async function runDemo(options: DemoOptions, terminal: Terminal): Promise<void> {
  const { network, random } = nodeWorld()
  const accessKey = { id: 'invoicing', secret: random.bytes(16).toString('hex') }
  const settings = {
    ...SETTINGS,
    'loggerhead.kv.listeners': `http://localhost:${await freePortsFrom(2379, network)}`,
    'loggerhead.schemas.listeners': `http://localhost:${await freePortsFrom(8081, network, 100)}`,
    'loggerhead.events.listeners': `http://localhost:${await freePortsFrom(8082, network, 100)}`,
    'loggerhead.s3.listeners': `http://localhost:${await freePortsFrom(9000, network, 100)}`,
    'loggerhead.s3.access.key.id': accessKey.id,
    'loggerhead.s3.secret.access.key': accessKey.secret,
    'loggerhead.volumes.listeners': `nbd://localhost:${await freePortsFrom(10809, network)}`,
    'loggerhead.files.listeners': `nfs://localhost:${await freePortsFrom(2049, network)}`,
  }
  const { set } = withSettings({ config: [], set: [] }, settings, 'loggerhead demo')
  const cluster = {
    port: await freePortsFrom(9092, network),
    httpPort: await freePortsFrom(9644, network),
    ...options,
    set: [...set, ...options.set],
    config: [],
    data: temporaryFolder('loggerhead-demo-'),
    nodes: String(NODES),
    dev: true,
    pretty: !options.json,
    isDemo: true,
  }
  terminal.note('starting three brokers')
  await startCluster(cluster, terminal, async running => {
    await runShop(running, accessKey)
    await printWelcome({ terminal, options }, running)
  })
}

/** Returns the first of three free ports. They are not left to the system, so that a restart keeps them. */
async function freePortsFrom(usual: number, network: Network, step = 1): Promise<string> {
  for (let first = usual; first < usual + 200; first += 10) {
    const ports = Array.from({ length: NODES }, (_, index) => first + index * step)
    if (await areFree(network, ports)) return String(first)
  }
  return '0'
}

async function runShop(cluster: RunningCluster, accessKey: DemoAccessKey): Promise<void> {
  const actors = new DemoActors(cluster)
  const sink = await openSink(cluster)
  const encoders = await actors.setUp(async actor => {
    await setUpShop(actor)
    await subscribeSink(actor, sink)
    await createExports(actor)
    return registerSchemas(actor)
  })
  startStorage(actors, accessKey)
  startProducers(actors, encoders)
  startConsumers(actors)
  startKeys(actors)
}

function printWelcome(run: CommandRun, cluster: RunningCluster): Promise<void> {
  const brokers = cluster
    .places()
    .map(({ listeners }) => listeners[0]!)
    .map(one => formatAddress(isWildcard(one.host) ? { ...one, host: 'localhost' } : one))
  const { consoleUrl } = cluster
  const ready = { event: 'demo-ready', console: consoleUrl ?? null, brokers }
  return printResult(run, ready, () => [welcome(brokers, consoleUrl, run.terminal.command)])
}

function welcome(brokers: readonly string[], consoleUrl: string | undefined, command: string): string {
  const election = consoleUrl
    ? `\nKill a leader, and watch the election:\n  ${consoleUrl}/#/raft?topic=clicks&partition=0\n`
    : ''
  return `
Three brokers are running, and a simulated shop is sending them orders, payments and clicks.

  Console:  ${consoleUrl ?? 'off'}
  Brokers:  ${brokers.join(',')}
${election}
Follow the orders:
  ${command} consume orders --brokers ${brokers[0]}

Ctrl-C stops the brokers and deletes their data.`
}
