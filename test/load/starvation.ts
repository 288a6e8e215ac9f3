/**
 * Floods each service of one broker in turn, while a polite client of Kafka writes and reads a partition
 * that this broker leads. No partition of the three brokers may need an election, and the client must lose
 * nothing and never wait long.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { withClient } from '../support/clients/rotating-client.ts'
import { type ClusterNode, host, metricsOf, startAll } from '../support/harness/cluster/cluster.ts'
import { createLoggerhead } from '../support/harness/cluster/loggerhead-cluster.ts'
import { waitForMoves } from '../support/harness/cluster/replica-changes.ts'
import { sleep } from '../support/harness/process.ts'
import { measured, type Report } from '../support/harness/report.ts'
import { environmentOf, withBlobs } from '../workloads/process-environment.ts'
import { createTopic } from '../workloads/topics.ts'
import { politeLine, say } from './loaded-broker.ts'
import { PoliteClient, problemsOf } from './polite-client.ts'
import { FLOODED_TOPIC, type Flooder, floods } from './service-floods.ts'

/** The requests that are under way on each connection. */
const DEPTH = 64
/** A follower that hears nothing for this long asks for an election. */
const WAIT_MS_MAX = 1_000
const ELECTIONS = 'kafka_controller_controllerstats_leaderelectionrateandtimems_count'

export async function starvation(isLong: boolean, report: Report): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-starvation-'))
  const settings = { 'loggerhead.balance.mode': 'off' }
  const shape = { count: 3, hasDisk: false, hasProxies: false, hasBlobs: true }
  const cluster = await createLoggerhead({ folder, settings, ...shape })
  const { nodes } = cluster
  const addresses = nodes.map(({ port }) => ({ host, port }))
  const stage = withBlobs(environmentOf(addresses), nodes)
  try {
    await startAll(nodes)
    for (const [at, [service, open]] of Object.entries(floods).entries()) {
      const node = await withClient(addresses, async client => {
        for (const topic of [FLOODED_TOPIC, `polite-${at}`]) await createTopic(client, topic, 1, {})
        await waitForMoves(cluster)
        const { partitions } = await client.requireTopic(`polite-${at}`)
        return nodes.find(({ id }) => id === partitions[0]!.leader)!
      })
      const names = Array.from({ length: isLong ? 100 : 8 }, (_, number) => `flood${at}x${number}`)
      const flooders = await Array.fromAsync(names, name => open(stage, node, name))
      // The first request may create a topic, which elects its first leader.
      for (const flooder of flooders) await flooder.send(0)
      const polite = await PoliteClient.start({ port: node.port, topic: `polite-${at}`, perSecond: 100 })
      const problems = await watchFlood(nodes, node, polite, () => flood(flooders, isLong ? 20_000 : 2_000))
      report.judge(`a flood of ${service} causes no election, and starves no client of Kafka`, problems)
    }
  } finally {
    await cluster.end()
    await rm(folder, { recursive: true, force: true })
  }
}

async function watchFlood(
  nodes: readonly ClusterNode[],
  node: ClusterNode,
  polite: PoliteClient,
  run: () => ReturnType<typeof flood>,
): Promise<string[]> {
  const before = await Promise.all(nodes.map(metricsOf))
  const beganMs = performance.now()
  const { served, refused, lastError } = await run()
  const seen = await polite.take()
  const problems = [...problemsOf(seen), ...(await polite.finish())]
  const after = await Promise.all(nodes.map(metricsOf))
  const growth = (name: string, at: number) => after[at]!(name) - before[at]!(name)
  const elections = nodes.reduce((sum, _, at) => sum + growth(ELECTIONS, at), 0)
  const cpu = growth('process_cpu_seconds_total', nodes.indexOf(node)) / ((performance.now() - beganMs) / 1e3)
  say(
    `${served} served, ${refused} refused, ${Math.round(100 * cpu)} % of a core; polite: ${politeLine(seen)}`,
  )
  if (served < DEPTH) problems.push(measured(`the service has served hardly anything: ${lastError}`))
  if (elections > 0) problems.push(measured(`${elections} elections`))
  if (seen.maxMs > WAIT_MS_MAX)
    problems.push(measured(`a record has waited for ${Math.round(seen.maxMs)} ms`))
  return problems
}

/** Sends the next request as soon as one is answered, also if the service has refused it. */
async function flood(flooders: readonly Flooder[], forMs: number) {
  const outcome = { served: 0, refused: 0, lastError: 'none' }
  const endMs = performance.now() + forMs
  for (const flooder of flooders) {
    let number = 0
    const keepSending = async () => {
      while (performance.now() < endMs)
        await flooder.send(++number).then(
          () => outcome.served++,
          error => Object.assign(outcome, { refused: outcome.refused + 1, lastError: String(error) }),
        )
    }
    for (let count = 0; count < DEPTH; count++) void keepSending()
  }
  await sleep(forMs)
  const counted = { ...outcome }
  for (const flooder of flooders) await flooder.close()
  return counted
}
