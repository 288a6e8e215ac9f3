/**
 * Creates every kind of state, and restores it from a backup and from the bucket with the commands of the
 * guides. The tables in the reference have the expected results, so a kind without a row fails.
 *
 * @module-tag system
 */
import { globSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { STATE_KINDS } from '../../src/embedded/reset/kinds.ts'
import { createCluster } from '../../src/index.ts'
import { expectKindsOfBackup, expectKindsOfBucket, tableOf } from '../support/checkers/promised-kinds.ts'
import { createKinds } from '../support/checkers/state-probes.ts'
import { runCommand } from '../support/clients/command-line.ts'
import { temporaryFolder } from '../support/fixtures/live-broker.ts'
import { enter, loggerhead, openBroker, optionsOf } from '../support/fixtures/state-fixture.ts'

test.for(['backup', 'tiered-storage'])(
  '%s.md has a row for each kind of state, with a reason for each loss',
  page => {
    const { rows, documented } = tableOf(page)
    expect(Object.keys(documented)).toEqual(STATE_KINDS.map(({ name }) => name))
    expect(rows.filter(([, , outcome, reason]) => outcome !== 'kept' && !reason!.trim())).toEqual([])
  },
)

test('a restored broker has each kind that the reference promises', async () => {
  const folder = await temporaryFolder()
  const original = await openBroker({ folder, hasSample: true })
  await createKinds(original)
  await loggerhead(`backup ${folder}/monday --data ${folder}/data`)
  await original.broker.close()

  await rm(`${folder}/data`, { recursive: true })
  await loggerhead(`restore ${folder}/monday --data ${folder}/data`)
  const restored = await openBroker({ folder, hasSample: true, notes: original.notes })
  await loggerhead('remote adopt --yes', restored.broker.address)
  await expectKindsOfBackup(restored)
})

test('a broker that is restored from its bucket alone has each kind that the reference promises', async () => {
  const folder = await temporaryFolder()
  const config = {
    'loggerhead.remote.copy.secrets.enable': true,
    'loggerhead.remote.snapshot.interval.ms': 500,
  }
  const original = await openBroker({ folder, hasSample: true, config })
  await createKinds(original)
  // The topics are nearly the last part of a snapshot, so only the second one is surely complete.
  for (const topic of ['first-sign', 'second-sign']) {
    await original.broker.createTopic(topic)
    const snapshots = () => globSync(`${folder}/archive/clusters/*/*`).map(file => readFileSync(file, 'utf8'))
    await expect.poll(() => snapshots().join(), { timeout: 60_000 }).toContain(topic)
  }
  await original.broker.close()

  await rm(`${folder}/data`, { recursive: true })
  const restored = await openBroker({ folder, hasSample: true, notes: original.notes })
  await loggerhead(`remote restore file://${folder}/archive`, restored.broker.address)
  await expectKindsOfBucket(restored)
  // Its user has a new id in this cluster.
  expect((await restored.broker.subscription('billing'))!.state).not.toBe('paused')
})

test('three brokers that are restored from one have the same kinds, also when this one is gone', async () => {
  const folder = await temporaryFolder()
  const first = await createCluster(optionsOf({ folder }))
  onTestFinished(() => first.close())
  const original = await enter(first.node(2))
  await createKinds(original)
  await loggerhead(`backup ${folder}/monday --data ${folder}/data/3`)
  await first.close()

  await rm(`${folder}/data`, { recursive: true })
  await loggerhead(`restore ${folder}/monday --data ${folder}/data --nodes 3`)
  const cluster = await createCluster(optionsOf({ folder, notes: original.notes }))
  onTestFinished(() => cluster.close())
  for (const line of ['cluster health --exit-when-healthy --timeout 60', 'remote adopt --yes'])
    await loggerhead(line, cluster.brokers.join())
  await cluster.stop(3)
  const restored = await enter(cluster.node(2), original.notes)
  await expectKindsOfBackup(restored)
})

test('the backup of a broker says that other brokers have further partitions', async () => {
  const folder = await temporaryFolder()
  const options = { nodes: 2, dataDir: folder, dev: true, config: { 'default.replication.factor': 1 } }
  await using _cluster = await createCluster({ ...options, topics: [{ name: 'orders', partitions: 4 }] })
  const { notes } = await runCommand(['backup', `${folder}/monday`, '--data', `${folder}/1`])
  expect(notes).toEqual([expect.stringContaining('does not include 2 partitions on other brokers')])
})
