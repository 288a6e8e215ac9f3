/**
 * Follows one cluster of three brokers through the life of its certificate from Pebble. Each test continues
 * where the one before it has ended. The other suites of this folder are the long form.
 */
import type { X509Certificate } from 'node:crypto'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { goMissing } from '../../test/support/harness/go.ts'
import { AcmeCluster, FIXED_NAMES, NAMES, nameOf, namesIn, PASSPHRASE } from './acme-cluster.ts'
import { everythingWritten, placesWith, unsealAll } from './plain-keys.ts'

describe.skipIf(goMissing)('three brokers with ACME', { timeout: 180_000 }, () => {
  let cluster: AcmeCluster
  let certificate: X509Certificate

  beforeAll(async () => {
    cluster = await AcmeCluster.create({ settings: FIXED_NAMES })
  }, 600_000)
  afterEach(({ task }) => void (task.result?.state === 'fail' && cluster.printLogs()))
  afterAll(() => cluster?.remove())

  test('get one certificate, although no name leads to the controller', async () => {
    cluster.avoidController()
    await cluster.start()
    certificate = await cluster.whenServed(NAMES)
    expect(namesIn(certificate)).toEqual(NAMES)
    expect(cluster.pebble.counts).toEqual({ accounts: 1, orders: 1, certificates: 1 })
  })

  test('renew it when the authority asks for that, and complete the order of a killed controller', async () => {
    const { pebble } = cluster
    const old = certificate
    await cluster.kill()
    await pebble.suggestRenewal(old.toString(), Date.now() - 2_000, Date.now() - 1_000)
    cluster.avoidController()
    pebble.onExchange = async ({ step }) =>
      step === 'finalize' && cluster.node(await cluster.controller()).kill()
    await cluster.start()
    certificate = await cluster.whenServed(NAMES, old)
    expect(cluster.runningIds).toHaveLength(2)
    expect(certificate.publicKey.equals(old.publicKey)).toBe(false)
    expect(pebble.counts).toEqual({ accounts: 1, orders: 2, certificates: 2 })
    expect(pebble.exchangesOf('order')[1]!.payload).toHaveProperty('replaces')
    await cluster.start()
    await cluster.whenServed(NAMES, old)
  })

  test('write no private key in plain form: not to a file, a backup, a dump or the log', async () => {
    const places = await everythingWritten(cluster)
    const keys = await unsealAll(cluster, places)
    const records = ['acme', 'acme', `acme ${cluster.pebble.directory}`, 'authority']
    expect(keys.map(([name]) => name).toSorted()).toEqual(records)
    expect(keys.filter(([, key]) => certificate.checkPrivateKey(key))).toHaveLength(1)
    expect(keys.flatMap(([, key]) => placesWith(key, places))).toEqual([])
    expect([...places.keys()].filter(place => places.get(place)!.includes(PASSPHRASE))).toEqual([])

    const key = keys[0]![1]
    const der = key.export({ type: 'pkcs8', format: 'der' })
    const pemBody = String(key.export({ type: 'sec1', format: 'pem' })).replaceAll(/-.*-/g, '')
    const leaks = [der, der.toString('hex'), JSON.stringify(pemBody), key.export({ format: 'jwk' }).d!]
    expect(placesWith(key, new Map(leaks.map((leak, at) => [`${at}`, Buffer.from(leak)])))).toHaveLength(4)
  })

  test('refuse to start one of them with a wrong passphrase', async () => {
    await cluster.node(3).stop()
    const node = await cluster.configure(3, { 'loggerhead.certificates.passphrase': 'a wrong one' })
    await expect(node.start()).rejects.toThrow(
      /ended instead of starting.*sealed with a different passphrase/s,
    )
    await cluster.configure(3)
    expect(cluster.pebble.counts.orders).toBe(2)
  })

  test('start with their certificate while the authority is down', async () => {
    await Promise.all([cluster.pebble.stop(), cluster.kill()])
    await cluster.start()
    for (const nodeId of cluster.nodeIds) {
      expect((await cluster.handshake(nodeId, nameOf(nodeId))).serialNumber).toBe(certificate.serialNumber)
      await expect.poll(() => cluster.readiness(nodeId), { timeout: 30_000 }).toMatchObject({ status: 200 })
    }
  })
})
