/**
 * Follows docs/guides/production.md from the first start to a restore, with all its recommendations at once.
 * The steps are the same for systemd, Compose and Helm, and build on each other. A `Deployment` runs the
 * commands that differ.
 */
import { afterAll, beforeEach, expect, onTestFailed, test } from 'vitest'
import { until } from '../../test/support/harness/process.ts'
import { commandsOf, fileOf, filledIn, HOSTS, type Placeholders } from './page.ts'
import { PATIENCE_MS, Workstation, type WorkstationMachine } from './workstation.ts'

/** One of the ways to run the brokers. */
export interface Deployment {
  /** The heading of its section. */
  readonly heading: string
  /** A machine that reaches the brokers, and has their backups in /var/backups/loggerhead. */
  readonly workstation: WorkstationMachine
  /** Returns the name by which clients reach a broker. */
  hostOf(id: number): string
  /** Returns the job of Prometheus, if it is not that of the page. */
  scrapeJob?(): Promise<string>
  /** Saves the files that the section needs. */
  configure(secrets: Placeholders): Promise<void>
  /** Runs commands of the section, and returns the output of the last one. */
  run(commands: string): Promise<string>
  /** Kills broker 2, and erases its disk. */
  destroyDisk(): Promise<void>
  /** Returns the recent log of all brokers. */
  logs(): Promise<string>
  close(): Promise<void>
}

export function followProductionGuide(open: () => Promise<Deployment>): void {
  let deployment: Deployment
  let workstation: Workstation
  let hasFailed = false
  /** The orders that were acknowledged before the backup began. */
  let backedUp: number[] = []

  const follow = (label: string) => deployment.run(commandsOf(deployment.heading, label))
  const withHosts = (text: string) =>
    text.replaceAll(/kafka-(\d)\.example\.com/g, (_, id) => deployment.hostOf(id))
  const statusOf = (id: number, path: string) =>
    workstation.run(
      `curl -s -o /dev/null -w '%{http_code}' --cacert ca.pem https://${deployment.hostOf(id)}${path}`,
    )
  const step = (name: string, body: () => Promise<void>) => test(name, body, PATIENCE_MS)

  async function expectHealthy(): Promise<void> {
    await workstation.run('loggerhead cluster health --exit-when-healthy --timeout 120')
    for (const id of HOSTS)
      await expect.poll(() => statusOf(id, ':9644/health/ready'), { timeout: 60_000 }).toBe('200')
    // A partition has no leader for a moment while it returns to its preferred one.
    await expect.poll(inSyncSets, { timeout: 30_000 }).toEqual(new Set([HOSTS.join()]))
  }

  async function inSyncSets(): Promise<Set<string>> {
    const topics: { partitions: { inSync: number[] }[] }[] = JSON.parse(
      await workstation.run('loggerhead topic describe orders customers --json'),
    )
    return new Set(
      topics.flatMap(({ partitions }) => partitions.map(({ inSync }) => inSync.toSorted().join())),
    )
  }

  /** Expects that a topic has each of these orders, none twice, and none that was aborted. */
  async function expectOrders(topic: string, wanted: readonly number[]): Promise<number[]> {
    const lines = (await workstation.run(`loggerhead consume ${topic} --exit --read-committed`)).trim()
    const stored: number[] = lines.split('\n').map(line => JSON.parse(line).id)
    const unique = new Set(stored)
    expect(wanted.length).toBeGreaterThan(0)
    expect({
      lost: wanted.filter(id => !unique.has(id)),
      duplicated: stored.length - unique.size,
      aborted: workstation.orders.aborted.filter(id => unique.has(id)),
    }).toEqual({ lost: [], duplicated: 0, aborted: [] })
    return stored
  }

  async function losesNothing(story: () => Promise<unknown>): Promise<void> {
    await workstation.underTraffic(story)
    await expectHealthy()
    await expectOrders('orders', workstation.orders.committed)
  }

  beforeEach(({ skip }) => {
    skip(hasFailed, 'an earlier step has failed')
    onTestFailed(async () => {
      hasFailed = true
      console.error(await deployment?.logs())
    })
  })
  afterAll(async () => {
    workstation?.close()
    await deployment?.close()
  }, PATIENCE_MS)

  step('starts three brokers, and applies the declaration through a profile', async () => {
    deployment = await open()
    workstation = new Workstation(deployment.workstation)
    const secrets = await workstation.generateSecrets()
    for (const name of ['cluster.yaml', 'kafka.mjs', 'prometheus.yaml'])
      await workstation.save(name, withHosts(filledIn(fileOf(name), secrets)))
    await deployment.configure(secrets)
    const FINGERPRINT = /sha256:\w+/.exec(await follow('Start'))![0]
    await workstation.run(withHosts(filledIn(commandsOf('Connect', 'A profile'), { FINGERPRINT })))
    await workstation.run('loggerhead apply cluster.yaml --check')
    await expectHealthy()
  })

  step('refuses strangers on every port, and users without the right', async () => {
    for (const path of [':9644/metrics', ':9644/api/v1/topics', ':8081/subjects'])
      expect([path, await statusOf(1, path)]).toEqual([path, '401'])
    const cluster = `--brokers ${deployment.hostOf(1)}:9092 --tls-ca ca.pem`
    await expect(workstation.run(`loggerhead topic list ${cluster}`)).rejects.toThrow(
      /requires authentication/,
    )
    const asOrders = `. ./secrets.env; LOGGERHEAD_PASSWORD=$ORDERS_PASSWORD loggerhead`
    expect(await workstation.run(`${asOrders} topic list ${cluster} --user orders`)).toContain('customers')
    await expect(workstation.run(`${asOrders} topic delete orders ${cluster} --user orders`)).rejects.toThrow(
      /AUTHORIZATION_FAILED/,
    )
  })

  step('lets Prometheus scrape all brokers under traffic, without an alert', async () => {
    if (deployment.scrapeJob) await workstation.save('prometheus.yaml', await deployment.scrapeJob())
    // The first traffic creates internal topics, whose partitions are under-replicated for a moment.
    await losesNothing(async () => {})
    await workstation.startPrometheus()
    const written =
      'count(kafka_server_brokertopicmetrics_messagesin_total{topic="orders"} > 0) and count(up == 1) == 3'
    await losesNothing(() => workstation.waitForSeries(written))
    expect(await workstation.alerts('firing|pending')).toEqual([])
  })

  step('loses nothing in a rolling restart', async () => {
    await losesNothing(() => follow('Rolling restart'))
  })

  step('loses nothing with a disk', async () => {
    await losesNothing(async () => {
      await deployment.destroyDisk()
      await workstation.waitForOrders()
      await follow('A lost disk')
    })
  })

  step('makes a backup under traffic, which Prometheus sees', async () => {
    await losesNothing(async () => {
      backedUp = [...workstation.orders.committed]
      await follow('Backups')
      await workstation.waitForSeries('loggerhead_backup_last_success_timestamp_seconds > 0')
    })
    expect(await workstation.alerts('firing')).toEqual([])
  })

  step('restores one topic into the running cluster', async () => {
    await workstation.run(commandsOf('Keep the backups safe', 'One topic'))
    await expectOrders('orders-restored', backedUp)
  })

  step('restores the cluster with its records, offsets, users, ACLs, schemas and authority', async () => {
    await workstation.run('loggerhead topic delete orders customers --yes')
    await follow('Restore')
    await expectHealthy()
    await workstation.run('loggerhead apply cluster.yaml --check')
    workstation.orders.committed = await expectOrders('orders', backedUp)
    const billedBefore = workstation.orders.billed.length
    await losesNothing(async () => {})
    // The group goes on at its committed offsets.
    expect(workstation.orders.billed.slice(billedBefore)).not.toContain(backedUp[0])
    await until(
      'all alerts to end',
      async () => (await workstation.alerts('firing')).length === 0,
      120_000,
      2_000,
    )
  })
}
