/**
 * Tests the dashboards and alerts of `docker/monitoring` with a real Prometheus, which watches three brokers
 * while clients write and read. First one broker is killed, then another one, so that no majority is left.
 *
 * Prometheus measures every three seconds here, and alerts wait two. With --long, everything takes as
 * long as for users.
 */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Worker, work } from '../../src/queue.ts'
import { type Cluster, createTopic, startCluster } from '../../test/support/harness/kraft-cluster.ts'
import { freePort, type Launched, launch, launchLines, until } from '../../test/support/harness/process.ts'
import { byBroker, emptyPanels, sumOf, type Views, viewAll } from './panels.ts'
import { Prometheus, prometheusMissing } from './prometheus.ts'

if (prometheusMissing) console.error(`SKIPPED the dashboards: ${prometheusMissing}`)

const isLong = process.env.COMPAT_LONG !== undefined
const timeoutMs = isLong ? 900_000 : 120_000
const rateInterval = isLong ? '20s' : '10s'

describe.skipIf(prometheusMissing)('dashboards of a cluster under load', () => {
  let cluster: Cluster
  let prometheus: Prometheus
  let clients: Launched[] = []
  let worker: Worker | undefined
  let timer: NodeJS.Timeout
  const addresses: string[] = []

  beforeAll(async () => {
    const ports = await Promise.all(Array.from({ length: 6 }, () => freePort()))
    addresses.push(...ports.slice(0, 3).map(port => `127.0.0.1:${port}`))
    const stores = ports.slice(3).map(port => `http://127.0.0.1:${port}`)
    cluster = await startCluster('loggerhead', nodeId => ({
      'min.insync.replicas': '2',
      'loggerhead.http.port': String(ports[nodeId - 1]),
      'loggerhead.kv.listeners': stores[nodeId - 1]!,
    }))
    await createTopic(cluster, 'orders', { partitions: 6 })
    const put = () => fetch(`${stores[0]}/kv/v1/keys/greeting`, { method: 'PUT', body: 'hello' })
    await until('a key to be stored', async () => (await put()).ok)
    startClients()
    const queue = {
      brokers: cluster.bootstrap.split(','),
      group: 'packing',
      topics: ['orders'],
      concurrency: 10,
    }
    worker = await work({ ...queue, onError() {} }, () => {})
    prometheus = await Prometheus.start({ loggerhead: addresses }, { isFast: !isLong })
  })

  afterAll(async () => {
    clearInterval(timer)
    for (const client of clients) client.kill('SIGKILL')
    await worker?.close()
    await prometheus?.remove()
    await cluster?.remove()
  })

  /** Starts a client that writes 50 records in a second, and a group that reads them. */
  function startClients(): void {
    const log = join(cluster.nodes[0]!.logFolder, '../clients.log')
    // With -E, the clients continue when all their connections are closed.
    const args = ['-b', cluster.bootstrap, '-E']
    const writer = launchLines('kcat', [...args, '-P', '-t', 'orders'], log, () => {})
    timer = setInterval(() => writer.write('order\n'), 20)
    const reader = launch(
      'kcat',
      [...args, '-X', 'auto.commit.interval.ms=200', '-G', 'billing', 'orders'],
      log,
    )
    clients = [writer, reader]
  }

  /**
   * Waits until all panels have data, and until some of them show the expected numbers. If a panel has
   * several lines, their sum counts.
   */
  async function whenPanelsShow(expected: Readonly<Record<string, number>>): Promise<Views> {
    let problems: string[] = []
    const isSo = async () => {
      const views = await viewAll(prometheus, rateInterval)
      const wrong = Object.keys(expected).filter(name => sumOf(views, name) !== expected[name])
      problems = [
        ...emptyPanels(views).map(name => `${name}: no data`),
        ...wrong.map(name => `${name}: ${sumOf(views, name)} instead of ${expected[name]}`),
      ]
      return problems.length === 0 && views
    }
    return until('the right panels', isSo, timeoutMs, 500).catch(error => {
      throw new Error([error.message, ...problems].join('\n'))
    })
  }

  async function whenAlertsAre(...expected: string[]): Promise<void> {
    let firing: string[] = []
    const isSo = async () => {
      firing = await prometheus.alerts()
      return firing.join() === expected.join()
    }
    await until(`these alerts: ${expected.join()}`, isSo, timeoutMs, 500).catch(error => {
      throw new Error(`${error.message}\nThese fire: ${firing.join()}`)
    })
  }

  test(
    'all panels have data, and they show which brokers are down',
    async () => {
      const healthy = {
        'cluster: Brokers': 3,
        'cluster: Controllers': 1,
        'cluster: Partitions without a leader': 0,
        'cluster: Partitions rejecting writes': 0,
        'cluster: Under-replicated partitions': 0,
        'cluster: Alerts': 0,
        'queues: Dead letters that cannot be written': 0,
        'raft: Reachable brokers': 6,
      }
      const before = await whenPanelsShow(healthy)
      const controller = byBroker(before, 'raft: Controller').get(addresses[0]!)!
      const killed = addresses[controller - 1]!
      const partitions = sumOf(before, 'cluster: Leaders')
      expect(byBroker(before, 'cluster: Leaders').get(killed)).toBeGreaterThan(0)

      await cluster.node(controller).kill()
      await whenAlertsAre('BrokerDown', 'ReplicasMissing')
      const after = await whenPanelsShow({
        ...healthy,
        'cluster: Brokers': 2,
        'cluster: Leaders': partitions,
        'cluster: Under-replicated partitions': partitions,
        'cluster: Alerts': 2,
        'raft: Reachable brokers': 2,
      })
      expect(byBroker(after, 'cluster: Leaders').has(killed)).toBe(false)
      for (const [address, term] of byBroker(after, 'raft: Term')) {
        expect(term).toBeGreaterThan(byBroker(before, 'raft: Term').get(address)!)
        expect(byBroker(after, 'raft: Controller').get(address)).not.toBe(controller)
      }

      const second = cluster.nodes.find(({ isRunning }) => isRunning)!
      await second.kill()
      await whenAlertsAre('BrokerDown', 'NoController', 'PartitionsWithoutLeader')

      await Promise.all([cluster.node(controller).start(), second.start()])
      await whenAlertsAre()
      await whenPanelsShow(healthy)
    },
    5 * timeoutMs,
  )
})
