/**
 * Starts the brokers that all suites share. Apache Kafka starts only if a suite runs live.
 *
 * With COMPAT_CLUSTER, Loggerhead runs as a cluster of three nodes, of which the suites know the first. The
 * clients must find the others, and must get the same answers as from a single broker.
 */
import type { TestProject } from 'vitest/node'
import { type BrokerKind, type BrokerProcess, brokerKinds, startBroker } from './broker.ts'
import { startCluster } from './cluster.ts'
import type {} from './scenario.ts'
import { warmUp } from './warm-up.ts'

async function start(kind: BrokerKind): Promise<readonly BrokerProcess[]> {
  if (kind === 'loggerhead' && process.env.COMPAT_CLUSTER) return (await startCluster(kind)).nodes
  const broker = await startBroker(kind)
  await warmUp(broker)
  return [broker]
}

export default async function startBrokers(project: TestProject): Promise<() => Promise<void>> {
  const kinds: readonly BrokerKind[] = process.env.COMPAT_KAFKA ? brokerKinds : ['loggerhead']
  const brokers = (await Promise.all(kinds.map(start))).flat()
  const first = kinds.map(kind => brokers.find(broker => broker.kind === kind)!)
  project.provide(
    'endpoints',
    Object.fromEntries(
      first.map(({ kind, host, port, bootstrap }) => [kind, { kind, host, port, bootstrap }]),
    ),
  )
  return async () => {
    await Promise.all(
      brokers.map(async broker => {
        const diedAlone = !broker.isRunning
        await broker.stop()
        if (diedAlone) throw new Error(`${broker.kind} ended during the suites; see ${broker.logFile}`)
        await broker.remove()
      }),
    )
  }
}
